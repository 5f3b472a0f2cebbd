import { shellWord } from '../../../../lib/shell-variables.ts'
import { kindOf } from '../commands.ts'
import { type NodeManager, nodeManagerOf } from '../package-manager.ts'
import { type Files, type Language, pathIn, type Suite, type Tooling, wholeFile } from './language.ts'
import { manifestScripts, membersOf, reachedScripts, testScript } from './scripts.ts'

/** Runs the test script of each package that has one. */
const workspaceTests: Record<string, string> = {
  npm: 'npm test --workspaces --if-present',
  pnpm: 'pnpm --recursive run test',
  yarn: 'yarn workspaces run test',
  bun: "bun run --filter '*' test",
}

/** Browser tests that have a configuration, but no test script. */
const browserSuites = (files: Files, scripted: Suite[]): Suite[] => {
  const called = scripted.flatMap(({ command }) => reachedScripts(files.read, command)).join('\n')
  return ['cypress run', 'playwright test']
    .map((command) => ({ command, tool: command.replace(/ .*/, '') }))
    .filter(({ tool }) => files.paths.some((path) => path.startsWith(`${tool}.config.`)) && !called.includes(tool))
    .map(({ command, tool }) => ({ tests: `the browser tests of ${tool}`, command: `npx ${command}`, runBy: new RegExp(tool) }))
}

/** Most `start` scripts run a production build, but these commands are development servers. */
const devServers = /\b((ng|nx|webpack|vue-cli-service) serve|(react-scripts|docusaurus) start)\b/

const devScript = (scripts: ReadonlyMap<string, string>): string | undefined => {
  if (scripts.has('dev')) return 'dev'
  return devServers.test(scripts.get('start') ?? '') ? 'start' : undefined
}

const builds = /\b(build|compile|generate|codegen|tsc|tsup|tsdown|unbuild|rollup|esbuild|webpack|babel|swc|node-gyp)\b/

/** The install runs these scripts of the project, and the tests may use what they build. */
const buildHooks = ({ read }: Files, manager: string): string[] => {
  const scripts = manifestScripts(read('package.json'))
  const hooks = ['install', 'postinstall', 'prepublish', 'prepare'].filter((hook) => {
    const script = scripts.get(hook) ?? ''
    const reached = [script, ...reachedScripts(read, script)].join('\n')
    return builds.test(reached) && kindOf(reached) !== 'publish'
  })
  const commands = hooks.map((hook) => `${manager} run ${hook}`)
  const hasImplicitBuild = read('binding.gyp') !== null && !scripts.has('install')
  return hasImplicitBuild ? ['npm exec -c "node-gyp rebuild"', ...commands] : commands
}

/** Only npm links a dependency on a folder. The other managers copy it. */
const refreshCopies = (files: Files, { name, providedBy, install }: NodeManager): string[] => {
  const manifests = ['', ...membersOf(files, '')].map((folder) => files.read(pathIn(folder, 'package.json')) ?? '')
  if (name === 'npm' || !manifests.some((text) => /"file:(?![^"]*\.(tgz|tar\.gz)")/.test(text))) return []
  if (providedBy === 'corepack') return ['yarn install --no-immutable']
  return [name === 'pnpm' ? install : `${install} --force`]
}

export const node: Language = {
  name: 'JavaScript',
  manifests: ['package.json'],
  commands: /(?<![\w./-])(npm|npx|pnpm|yarn|bun|node)( |$)/m,
  testFiles: /([._-](test|spec)|\.cy|(^|\/)(test|(tests?|__tests__)\/.*))\.[cm]?[jt]sx?$/,
  tool: 'node|nodejs',
  pins: [
    ['.nvmrc', wholeFile],
    ['.node-version', wholeFile],
    ['package.json', /"volta":[^}]*"node":\s*"(\d[\d.]*)/],
  ],
  input: 'node-version',
  // An open range such as >=18 is better served by the current release.
  supported: [['package.json', /"engines":[^}]*"node":\s*"(?:[^"]*\|\| *)?(?:[~^v=]*|>= *(?=[^"]*<))(\d+)[^"|]*"/g]],
  image: (version = 'lts') => `node:${version.replace('lts/', '')}`,
  tooling: (files, workflow): Tooling => {
    const manager = nodeManagerOf(files.read, workflow)
    const { name, lockfile, providedBy, install } = manager
    const scripts = manifestScripts(files.read('package.json'))
    const { script, others, notes } = testScript(scripts, 'package.json', `${name} run`)
    const dev = devScript(scripts)
    const members = membersOf(files, '')
    const tested = members.filter((folder) => manifestScripts(files.read(`${folder}/package.json`)).has('test'))
    const isGuess = !script && tested.length > 0
    const own = name === 'npm' ? 'npm test' : `${name} run test`
    const all = providedBy === 'corepack' ? 'yarn workspaces foreach --all run test' : workspaceTests[name]
    // Yarn 1 fails at the first package that lacks the script.
    const needsList = name === 'yarn' && providedBy !== 'corepack' && tested.length < members.length
    const workspace = needsList ? tested.map((folder) => `yarn --cwd ${shellWord(folder)} run test`).join('\n') : all
    return {
      ...(providedBy && { setup: `npm install --global --force ${providedBy}` }),
      install,
      files: [lockfile ?? 'package.json'],
      replacedBy: new RegExp(`^${name}( (ci|i|install))?( +--(?!global)\\S+)*$`),
      accepts: new RegExp(`^${name}\\b(?!.* (-g|--global))|^npm (i|install) (-g|--global) (?!npm|pnpm|yarn|corepack)|^playwright install`),
      rebuild: [...refreshCopies(files, manager), ...buildHooks(files, name)],
      test: script ? own : (isGuess && workspace) || null,
      ...(dev && { dev: `${name} run ${dev}` }),
      isGuess,
      script,
      others: [...others, ...browserSuites(files, others)],
      notes,
    }
  },
}
