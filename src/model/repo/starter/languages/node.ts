import { type Files, type Language, type Tooling, wholeFile } from './language.ts'
import { manifestScripts, testScript } from './scripts.ts'

const lockfiles = [
  ['pnpm', 'pnpm-lock.yaml'],
  ['yarn', 'yarn.lock'],
  ['bun', 'bun.lock'],
  ['bun', 'bun.lockb'],
  ['npm', 'package-lock.json'],
  ['npm', 'npm-shrinkwrap.json'],
] as const

/** The release of pnpm that writes each format of its lockfile. */
const pnpmVersions: Record<string, string> = { '5.3': '6', '5.4': '7', '6.0': '8', '6.1': '8', '9.0': '10' }

const managerOf = ({ read }: Files, workflow: Parameters<Language['tooling']>[1]) => {
  const [, declared, pinned] = /"packageManager":\s*"(npm|pnpm|yarn|bun)@(\d[\w.-]*)/.exec(read('package.json') ?? '') ?? []
  const present = lockfiles.filter(([one, file]) => read(file) !== null && one === (declared ?? one))
  const used = present.find(([one]) => workflow.scripts.some((script) => script.startsWith(one)))
  const [name = declared ?? 'npm', lockfile] = used ?? present[0] ?? []
  const lock = lockfile === undefined ? '' : (read(lockfile) ?? '')
  const files = [lockfile ?? 'package.json']
  if (name === 'npm')
    return { name, files, install: lockfile ? 'npm ci' : 'npm install --no-package-lock', testAll: 'npm test --workspaces --if-present' }
  if (name === 'yarn' && (lock.includes('__metadata:') || Number.parseInt(pinned ?? '') > 1))
    return {
      name,
      files,
      setup: 'npm install --global --force corepack',
      install: `yarn install${lockfile ? ' --immutable' : ''}`,
      testAll: 'yarn workspaces foreach --all run test',
    }
  const ofPnpm =
    /^\d[\d.x]*$/.exec(workflow.inputs['version'] ?? '')?.[0] ?? pnpmVersions[/^lockfileVersion: '?([\d.]+)/.exec(lock)?.[1] ?? '']
  return {
    name,
    files,
    setup: `npm install --global --force ${name}@${pinned ?? { pnpm: ofPnpm, yarn: '1' }[name] ?? 'latest'}`,
    install: `${name} install${lockfile ? ' --frozen-lockfile' : ''}`,
    testAll: { pnpm: 'pnpm --recursive run test', yarn: 'yarn workspaces run test' }[name] ?? "bun run --filter '*' test",
  }
}

export const node: Language = {
  name: 'JavaScript',
  manifests: ['package.json'],
  commands: /(?<![\w./-])(npm|npx|pnpm|yarn|bun|node)( |$)/m,
  testFiles: /([.-](test|spec)|(^|\/)(test|(tests?|__tests__)\/.*))\.[cm]?[jt]sx?$/,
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
    const { name, testAll, ...manager } = managerOf(files, workflow)
    const manifest = files.read('package.json') ?? ''
    const { script, omitted } = testScript(manifestScripts(manifest), 'package.json')
    const members = files.read('pnpm-workspace.yaml') ?? /"workspaces":[^\]]*/.exec(manifest)?.[0] ?? ''
    const patterns: string[] = members.replaceAll('./', '').match(/[\w/*!@.-]+/g) ?? []
    const isMember = (folder: string): boolean =>
      [folder, folder.replace(/[^/]+$/, '*'), folder.replace(/\/.*/, '/**')].some((one) => patterns.includes(one))
    const membersHaveTests = files.paths.some(
      (path) =>
        path.endsWith('/package.json') && isMember(path.replace('/package.json', '')) && manifestScripts(files.read(path)).has('test'),
    )
    const own = name === 'npm' ? 'npm test' : `${name} run test`
    const workspace = membersHaveTests ? testAll : null
    return {
      ...manager,
      replacedBy: new RegExp(`^${name}( (ci|i|install))?( +--(?!global)\\S+)*$`),
      accepts: new RegExp(`^${name}\\b(?!.* (-g|--global))|^npm (i|install) (-g|--global) (?!npm|pnpm|yarn|corepack)`),
      test: script ? own : workspace,
      script,
      omitted,
      covers: (folder) => script === '' && membersHaveTests && isMember(folder),
    }
  },
}
