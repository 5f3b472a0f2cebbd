import { shellWord } from '../../../../lib/shell-variables.ts'
import { bare, commandsOf, kindOf } from '../commands.ts'
import { remark } from '../notes.ts'
import { pythonManagers } from '../package-manager.ts'
import { type Files, type Language, type Tooling, wholeFile } from './language.ts'
import { makeEditable, manifests, pipInstall, rebuildWith, section } from './python-install.ts'

const testFiles = /(^|\/)(test_[^/]*|[^/]*_test|tests)\.py$/
const requirements = /^((dev|tests?)[_/-])?requirements([_/-](dev|tests?|testing))?\.txt$/
const installsProject = /^(uv )?pip3? install.* (-r|--requirement|["']?\.)/

/** The group of dependencies that the tests need. */
const testGroup = (groups: string): string | undefined =>
  ['test', 'tests', 'testing', 'dev'].find((name) => new RegExp(`^${name} *=|["']${name}["']:`, 'm').test(groups))

const pytestSettings = ({ read }: Files): string =>
  [
    read('pytest.ini'),
    section(read('pyproject.toml'), 'tool.pytest.ini_options'),
    section(read('pyproject.toml'), 'tool.pytest'),
    section(read('setup.cfg'), 'tool:pytest'),
    section(read('tox.ini'), 'pytest'),
  ].join('')

/** Reads only lists of dependencies, because the settings of linters also mention pytest. */
const dependsOnPytest = ({ read, paths }: Files): boolean => {
  const sections = ['pyproject.toml', 'setup.cfg', 'tox.ini', 'Pipfile'].flatMap((file) => read(file)?.split(/^(?=\[)/m) ?? [])
  const lists = [
    ...sections.filter((one) => /^\[(project|tool\.uv|tool\.hatch\.envs.*|options.*|testenv|.*(dependenc|packages).*)\]/.test(one)),
    ...paths.filter((path) => requirements.test(path) || path === 'setup.py').map(read),
  ]
  return /(?<![\w./-])pytest(?!_cache)/.test(lists.join('\n').replaceAll(/#.*/g, ''))
}

const testOf = (files: Files, scripts: string[]): string | null => {
  const { read, paths } = files
  const commands = scripts.flatMap(commandsOf)
  const runs = (pattern: RegExp): boolean => commands.some((command) => pattern.test(command))
  const isConfigured = pytestSettings(files) !== '' || paths.some((path) => /(^|\/)(conftest\.py|pytest\.ini)$/.test(path))
  const hasPytest = isConfigured || dependsOnPytest(files) || runs(/^(uv )?pip3? install.* pytest/)
  const runsDjango = read('manage.py') !== null && runs(/^manage\.py test/)
  if (runs(/^py\.?test( |$)/) || (hasPytest && !runsDjango)) return 'python -m pytest'
  if (read('manage.py') !== null) return 'python manage.py test'
  const hasOwnRunner = scripts.some((script) => kindOf(script) === 'test')
  return !hasOwnRunner && paths.some((path) => testFiles.test(path)) ? 'python -m pytest' : null
}

/** Tox passes in an environment without commands, so the default environment must run tests under no condition. */
const usesTox = ({ read }: Files, scripts: string[]): boolean => {
  const commands = /^commands *=(.*(?:\n[ \t]+.*)*)/m.exec(section(read('tox.ini'), 'testenv'))?.[1] ?? ''
  const tests = scripts.filter((script) => kindOf(script) === 'test')
  return kindOf(commands.replaceAll(/^\s*\S+: .*|\{envpython\}( -m)?/gm, '')) === 'test' && tests.every((script) => /\btox\b/.test(script))
}

const tooling: Language['tooling'] = (files, { scripts }): Tooling => {
  const { read, paths } = files
  if (usesTox(files, scripts))
    return {
      install: 'pip install tox',
      files: ['tox.ini'],
      test: 'tox -e py',
      notes: [remark('the environments of tox.ini other than py')],
    }
  const test = testOf(files, scripts)
  const project = read('pyproject.toml')
  const group = testGroup(section(project, 'dependency-groups'))
  const extra = testGroup(
    [section(project, 'project.optional-dependencies'), section(read('setup.cfg'), 'options.extras_require'), read('setup.py')].join('\n'),
  )
  const testPaths = /^testpaths *=(.*(?:\n[ \t]+.*)*)/m.exec(pytestSettings(files))?.[1] ?? ''
  const ignored = Array.from(
    pytestSettings(files).matchAll(/--ignore[= ]([\w./-]+)|^norecursedirs *=(.*)/gm),
    ([, one, list]) => one ?? list,
  )
  const pathsIn = (text: string): string[] => text.match(/[\w./-]+/g) ?? []
  const reach = { roots: pathsIn(testPaths), skipped: pathsIn(ignored.join(' ')), sameTests: /^(hatch (run )?(test|cov)|tox -e py[\d.]*)$/ }
  const used = pythonManagers.find(({ name }) => new RegExp(`^${name} (sync|install|run)`, 'm').test(scripts.join('\n')))
  const usesPip = scripts.some((script) => installsProject.test(bare(script)))
  const manager = used ?? (usesPip ? undefined : pythonManagers.find(({ lockfile }) => read(lockfile) !== null))
  if (manager) {
    const { name, lockfile } = manager
    const locked = read(lockfile) === null ? manager.install.replace(' --locked', '') : manager.install
    const install = name === 'uv' ? `${locked}${group ? ` --group ${group}` : ''}${extra ? ` --extra ${extra}` : ''}` : locked
    const replacedBy = new RegExp(`^${name} (sync|install)`)
    return {
      setup: `pip install ${name}`,
      install,
      replacedBy,
      accepts: pipInstall,
      rebuild: rebuildWith(name, files),
      files: [lockfile, ...manifests],
      test: test && `${name} run ${test}`,
      reach,
    }
  }
  const lists = paths.filter((path) => requirements.test(path))
  const isPackage = read('setup.py') !== null || /^\[(project|build-system)\]/m.test(project ?? '')
  const wanted = [
    ...lists.map((file) => `-r ${file}`),
    ...(isPackage ? [`-e ${shellWord(extra ? `.[${extra}]` : '.')}`] : []),
    ...(group ? [`--group ${group}`] : []),
  ]
  const usesUv = scripts.some((script) => script.includes('uv pip '))
  return {
    ...(group && { setup: 'pip install --upgrade pip' }),
    ...(usesUv && { setup: 'pip install --upgrade pip uv', env: { UV_SYSTEM_PYTHON: '1' } }),
    install: wanted.length > 0 ? `pip install ${wanted.join(' ')}` : '',
    replacedBy: installsProject,
    accepts: pipInstall,
    ...(test?.endsWith('pytest') && { runner: 'pip install pytest' }),
    files: [...lists, ...paths.filter((path) => path.endsWith('.txt') && scripts.join().includes(path)), ...manifests],
    test,
    reach,
  }
}

export const python: Language = {
  name: 'Python',
  manifests: ['pyproject.toml', 'requirements.txt', 'setup.py', 'Pipfile', 'manage.py'],
  commands: /(?<![\w./-])(python3?|pytest|tox|nox|uv|poetry)( |$)/m,
  testFiles,
  tool: 'python',
  pins: [
    ['.python-version', wholeFile],
    ['runtime.txt', wholeFile],
    ['Pipfile', /^python_version *= *"([\d.]+)/m],
  ],
  input: 'python-version',
  supported: [
    ...manifests.map((file): [string, RegExp] => [file, /Python :: (3\.\d+)/g]),
    // The minimum is used only if the range may exclude the current release.
    ['pyproject.toml', /^(?:requires-)?python *= *["'](?:[=~ ]*|>= *(?=.*<=? *3))(\d+\.\d+)/gm],
  ],
  image: (version = '3') => `python:${version}`,
  installOnce: makeEditable,
  tooling,
}
