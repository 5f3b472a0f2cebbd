/** Installs the working tree with npm, from a git URL and from a tarball, and uses it with the machine's own Node.js. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import manifest from '../../package.json' with { type: 'json' }
import { running, uniqueSleep } from '../providers/process/support.ts'
import { cleanEnvironment, freePort, request } from '../support/coordinator.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'
import { makeImage } from '../support/services/docker.ts'
import { tier } from '../support/tiers.ts'
import { patience, until } from '../support/until.ts'
import { worksOnAMac } from './mac.ts'

const root = resolve(import.meta.dirname, '../..')
const plainPath = (process.env.PATH ?? '').split(delimiter).filter((folder) => !folder.includes('node_modules'))
let here = ''

const environment = (more: Record<string, string> = {}) =>
  cleanEnvironment({
    PATH: plainPath.join(delimiter),
    LEASEHOLD_DATA: join(here, 'data'),
    XDG_CACHE_HOME: join(here, 'cache'),
    npm_config_prefer_offline: 'true',
    ...more,
  })

/** Rejects with `code`, `stdout` and `stderr` if the script fails. */
const sh = async (cwd: string, script: string, more?: Record<string, string>): Promise<string> =>
  (await promisify(execFile)('sh', ['-ec', script], { cwd, env: environment(more) })).stdout

const install = async (source: string, spec: string): Promise<void> => {
  mkdirSync(join(here, source))
  await sh(join(here, source), 'npm install --prefix . --no-audit "$SPEC"', { SPEC: spec })
}

/** Commits the working tree, uncommitted files included, to a new repository. */
const fromGit = async (): Promise<void> => {
  const repository = join(here, 'repository')
  await sh(
    root,
    `export GIT_DIR="$REPOSITORY" GIT_INDEX_FILE="$REPOSITORY/index"
     git init -q --bare
     export GIT_WORK_TREE=.
     git add -A -- . ':!test'
     git -c user.name=test -c user.email=test@example.invalid -c commit.gpgsign=false commit -qm snapshot`,
    { REPOSITORY: repository },
  )
  await install('git', `git+file://${repository}`)
}

/** Packs the checkout itself, whose build tools are installed. test/house/setup.test.ts covers packing without them. */
const fromTarball = async (): Promise<void> => {
  await sh(root, 'npm pack --pack-destination "$HERE"; rm -rf dist', { HERE: here })
  await install('tarball', join(here, `leasehold-${manifest.version}.tgz`))
}

const sources = tier === 'release' ? { git: fromGit } : { tarball: fromTarball }

beforeAll(async () => {
  here = mkdtempSync(join(tmpdir(), 'leasehold-install-'))
  for (const result of await Promise.allSettled(Object.values(sources).map((from) => from())))
    if (result.status === 'rejected') throw result.reason
}, 300_000 * patience)
afterAll(() => rmSync(here, { recursive: true, force: true }))

describe.each(Object.keys(sources))('the package installed from %s', (source) => {
  const project = (...parts: string[]): string => join(here, source, ...parts)

  const expectCleanRun = async (settings: Record<string, string>): Promise<void> => {
    const seconds = uniqueSleep()
    onTestFinished(() => running('sleep', seconds).forEach((pid) => process.kill(pid, 'SIGKILL')))
    const run = sh(project(), `npx leasehold run -- sh -c 'setsid sleep ${seconds} >/dev/null 2>&1 & echo hi; exit 7'`, settings)
    await expect(run).rejects.toMatchObject({ code: 7, stdout: 'hi\n', stderr: expect.not.stringContaining('warning') })
    expect(running('sleep', seconds)).toEqual([])
  }

  const serve = async (data: string) => {
    const settings = { LEASEHOLD_DATA: project(data), LEASEHOLD_PORT: String(await freePort()) }
    const child = spawn(project('node_modules/.bin/leasehold'), ['serve'], { cwd: project(), env: environment(settings), stdio: 'ignore' })
    const exited = once(child, 'exit')
    onTestFinished(async () => {
      child.kill()
      await exited
    })
    const url = `http://127.0.0.1:${settings.LEASEHOLD_PORT}`
    await until(async () => (await fetch(`${url}/v1/ready`).catch(() => null))?.ok, 'the coordinator is ready')
    return { settings, url, token: readFileSync(project(data, 'admin.token'), 'utf8').trim() }
  }

  it('runs a command in direct mode and leaves no process', async () => {
    await expectCleanRun({ LEASEHOLD_DATA: project('direct-data') })
    expect(existsSync(project('direct-data', 'direct'))).toBe(true)
  })

  it('runs a command against its own coordinator and leaves no process', async () => {
    const { settings, url, token } = await serve('served-data')
    await expectCleanRun(settings)
    expect((await request({ url }, token, 'GET', '/v1/leases?state=released')).body).toMatchObject({
      leases: [{ cleanup: { state: 'gone' } }],
    })
  })

  it('loads and caches the engine only for a run in direct mode', async () => {
    const { settings } = await serve('lean-data')
    const script = 'node_modules/.bin/leasehold run $FLAG -- true; ls "$XDG_CACHE_HOME"/leasehold/compiled/command-*'
    const cached = (FLAG: string) => sh(project(), script, { ...settings, FLAG, XDG_CACHE_HOME: project(`cache${FLAG}`) })
    expect(await cached('')).not.toContain('engine-')
    expect(await cached('--direct')).toContain('engine-')
  })

  it('has a client that type-checks in a strict TypeScript project and leases a box', async () => {
    const program = `import { ApiError, LeaseholdClient, type LeaseView } from 'leasehold'
      const client = new LeaseholdClient()
      const use = async (): Promise<LeaseView> => {
        await using lease = await client.lease({ ttlSeconds: 600 })
        return lease.view
      }
      const { id, state } = await use()
      const missing = await client.get('missing').catch((error) => error instanceof ApiError && error.code)
      console.log(state, (await client.waitForDeletion(id)).final, missing)`
    const compile = (text: string): Promise<string> => {
      writeFileSync(project('program.mts'), text)
      return sh(project(), '"$NODE" "$TSC" --strict --skipLibCheck false --target es2022 --module nodenext program.mts', {
        NODE: process.execPath,
        TSC: join(root, 'node_modules/.bin/tsc'),
      })
    }
    await expect(compile(program.replace('600', "'10m'"))).rejects.toMatchObject({ stdout: expect.stringContaining('TS2322') })
    await compile(program)
    const { url, token } = await serve('client-data')
    const settings = { NODE: process.execPath, LEASEHOLD_URL: url, LEASEHOLD_TOKEN: token }
    expect(await sh(project(), '"$NODE" program.mjs', settings)).toBe('active true not_found\n')
  })

  const tsc = `"$NODE" "${root}/node_modules/.bin/tsc" --strict --target es2022 --module nodenext --typeRoots "${root}/node_modules/@types"`
  /** The complete programs in the guide of `leasehold/box`. */
  const writeExamples = (folder: string, image = 'node:24'): void => {
    const guide = readFileSync(project('node_modules/leasehold/docs/guide/library.md'), 'utf8')
    const examples = [...guide.matchAll(/^```(ts|js)\n(import .*?)^```/gms)]
    expect(examples.map(([, language]) => language)).toEqual(['ts', 'js', 'ts'])
    mkdirSync(folder)
    for (const [at, [, language, text]] of examples.entries())
      writeFileSync(join(folder, `${at}.m${language}`), text.replace('node:24', image))
  }

  it('has a box library whose examples type-check, and that uses a coordinator without loading the engine', async () => {
    const folder = project('typed')
    writeExamples(folder)
    writeFileSync(join(folder, 'wrong.mts'), readFileSync(join(folder, '0.mts'), 'utf8').replace("['npm', 'test']", "'npm test'"))
    await expect(sh(folder, `${tsc} --noEmit *.mts`, { NODE: process.execPath })).rejects.toMatchObject({
      stdout: expect.stringMatching(/^wrong\.mts.*TS2345.*\n$/),
    })
    const program = `const box = await (await import('leasehold/box')).openBox({ provider: 'process' })
      console.log((await box.exec(['echo', 'hi'])).stdout, await box.release())`
    const { settings } = await serve('box-data')
    const script = '"$NODE" --input-type=module -e "$PROGRAM" 2>&1'
    expect(await sh(folder, script, { ...settings, NODE: process.execPath, PROGRAM: program })).toBe('hi\n { deleted: true }\n')
    const names = `console.log(Object.keys(await import('leasehold/box')).join())`
    expect(await sh(folder, script, { NODE: process.execPath, PROGRAM: names })).toBe(
      'ApiError,BoxError,ClientError,NoAnswer,attachBox,openBox\n',
    )
    const loaded = await sh(folder, `NODE_DEBUG=esm ${script} | grep -o 'bundle/[a-z]*'`, {
      ...settings,
      NODE: process.execPath,
      PROGRAM: program,
    })
    expect([loaded.includes('bundle/box'), loaded.includes('bundle/engine')]).toEqual([true, false])
  })

  it.runIf(tier === 'release')('installs beside the next vitest, and runs under Jest and in esbuild bundles', async () => {
    const folder = project('others')
    mkdirSync(folder)
    await sh(project(), 'npm install --no-audit vitest@5 jest@30 esbuild@0.28')
    const use = "openBox({ provider: 'process' }).then((box) => box.exec(['echo', 'hi']).finally(() => box.release()))"
    writeFileSync(join(folder, 'app.mjs'), `import { openBox } from 'leasehold/box'\n${use}.then(({ stdout }) => console.log(stdout))`)
    const test = `test('runs', async () => expect((await require('leasehold/box').${use}).stdout).toBe('hi\\n'), 90000)`
    writeFileSync(join(folder, 'box.test.js'), test)
    const script = `"$NODE" ../node_modules/.bin/jest box.test.js
      npx esbuild app.mjs --bundle --platform=node --outfile=${here}/app.cjs && "$NODE" ${here}/app.cjs
      npx esbuild app.mjs --bundle --platform=node --format=esm --outfile=${here}/app.mjs && "$NODE" ${here}/app.mjs`
    expect(await sh(folder, script, { NODE: process.execPath })).toBe('hi\n\nhi\n\n')
  })

  if (tier === 'release')
    withDocker("the box library's guide", () => {
      it('has examples that run', { timeout: 300_000 * patience }, async () => {
        const [{ host }, folder, image] = [await dockerEngine(), project('examples'), 'leasehold-test-node:1']
        writeExamples(folder, image)
        // The image has this machine's Node.js, and its npm runs the test script with `node --run`.
        const files = project('image')
        mkdirSync(join(files, 'usr/bin'), { recursive: true })
        mkdirSync(join(files, 'tmp'))
        writeFileSync(join(files, 'usr/bin/npm'), '#!/bin/sh\nexec node --run "$1"\n', { mode: 0o755 })
        await makeImage(files, host, ['node'], { name: image, path: '/bin:/usr/bin' })
        onTestFinished(async () => void (await sh(folder, `docker --host ${host} rmi ${image}`)))
        writeFileSync(join(folder, 'package.json'), '{ "scripts": { "test": "mkdir coverage && echo 100 > coverage/lines && echo ok" } }')
        for (const name of ['a', 'b', 'c']) writeFileSync(join(folder, `${name}.test.mjs`), `console.log('ran-${name}')`)
        const settings = { NODE: process.execPath, LEASEHOLD_DATA: project('examples-data'), LEASEHOLD_DOCKER_HOST: host }
        await sh(folder, `git init -q; ${tsc} *.mts`, settings)
        expect(await sh(folder, '"$NODE" 0.mjs 2>&1; cat out/coverage/lines; "$NODE" 1.mjs 2>&1', settings)).toBe('0 ok\n\n100\n1 0\n')
        expect((await sh(folder, '"$NODE" 2.mjs', settings)).match(/ran-./g)).toEqual(['ran-a', 'ran-b', 'ran-c'])
        expect(await sh(folder, `docker --host ${host} ps -aq --filter ancestor=${image}`)).toBe('')
      })
    })

  it('has a client that loads where no dependency is installed', async () => {
    const alone = join(here, `${source}-alone`)
    cpSync(project('node_modules/leasehold'), join(alone, 'node_modules/leasehold'), {
      recursive: true,
      filter: (path) => !path.endsWith('leasehold/node_modules'),
    })
    const script = `"$NODE" --input-type=module -e 'console.log((await import("leasehold")).LeaseholdClient.name)'`
    expect(await sh(alone, script, { NODE: process.execPath })).toBe('LeaseholdClient\n')
    await expect(sh(alone, script.replace('"leasehold"', '"fastify"'), { NODE: process.execPath })).rejects.toThrow('Cannot find package')
  })

  it('has the files that it reads at run time, and the licences', async () => {
    expect(await sh(project(), 'node_modules/.bin/leasehold --version')).toBe(`${manifest.version}\n`)
    writeFileSync(project('releases.yaml'), 'releases:\n- name: web\n  compose: [compose.yaml]\n')
    writeFileSync(project('compose.yaml'), 'services:\n  web:\n    image: nginx\n    portz: []\n')
    await expect(sh(project(), 'node_modules/.bin/leasehold swarm validate --file releases.yaml 2>&1')).rejects.toMatchObject({
      code: 2,
      stdout: expect.stringContaining('portz'),
    })
    const files = readdirSync(project('node_modules/leasehold'), { recursive: true, encoding: 'utf8' })
    expect(files).toEqual(expect.arrayContaining(['dist/bundle/LICENSES.txt', 'LICENSE']))
    expect(files.filter((file) => /^(src|test|scripts|dist\/.*(?<!\.d)\.ts)$/.test(file))).toEqual([])
  })

  it('exports only its entries and package.json, and has no unbundled command', async () => {
    const load = (name: string) => sh(project(), `"$NODE" -p 'require("leasehold/${name}").version'`, { NODE: process.execPath })
    expect(await load('package.json')).toBe(`${manifest.version}\n`)
    await expect(load('dist/cli/main.js')).rejects.toThrow('ERR_PACKAGE_PATH_NOT_EXPORTED')
    const files = (await sh(project('node_modules/leasehold'), 'find . -name node_modules -prune -o -type f -print')).trim().split('\n')
    expect(files).not.toContain('./dist/cli/main.js')
    expect(files.length).toBeLessThan(900)
  })

  it("has neither a cloud's SDK nor the dashboard's build tools, and names the command that installs the SDK", async () => {
    expect(['@aws-sdk', 'leasehold-web', 'preact'].filter((name) => existsSync(project('node_modules', name)))).toEqual([])
    const script = 'node_modules/.bin/leasehold backend add ec2 --provider aws --set region=us-east-1 --config sdk.yml 2>&1 || true'
    writeFileSync(project('sdk.yml'), '{}\n')
    const env = { HOME: here, AWS_EC2_METADATA_DISABLED: 'true', AWS_ENDPOINT_URL: 'http://127.0.0.1:1' }
    expect(await sh(project(), script, env)).toContain('Run "npm install --global @aws-sdk/client-ec2 ')
  })

  it('serves the dashboard', async () => {
    const { url } = await serve('dashboard-data')
    const page = await fetch(url, { headers: { accept: 'text/html' } })
    const [, script] = /<script[^>]* src="([^"]+)"/.exec(await page.text())
    expect((await fetch(new URL(script, page.url))).headers.get('content-type')).toContain('javascript')
  })

  it('loads the example provider package, which imports leasehold/provider', async () => {
    writeFileSync(project('files.yml'), 'providerPackages: [leasehold-provider-file]\n')
    const script = `cp -r node_modules/leasehold/docs/examples/file-provider node_modules/leasehold-provider-file
      mkdir boxes; echo one > boxes/account; test -s node_modules/leasehold/dist/plugin/index.d.ts
      node_modules/.bin/leasehold backend add files --provider file --set folder="$PWD/boxes" --config files.yml
      node_modules/.bin/leasehold backend test files --config files.yml`
    expect(await sh(project(), script, { LEASEHOLD_DATA: project('package-data') })).toMatch(/ok +verify/)
  })

  it('gives a provider package the same modules as the command, with every export', async () => {
    const probe = `import * as api from 'leasehold/provider'
      import chunks from './node_modules/leasehold/bin/chunks.cjs'
      console.log(api.CloudError === chunks.loadChunk('provider.cjs').CloudError, Object.keys(api).join())`
    writeFileSync(project('probe.mjs'), probe)
    const names = await sh(project(), `"$NODE" -e 'import("leasehold/provider").then((api) => console.log(Object.keys(api).join()))'`, {
      NODE: process.execPath,
    })
    const script = 'LEASEHOLD_PROVIDER_PACKAGES="$PWD/probe.mjs" node_modules/.bin/leasehold list 2> /dev/null || true'
    expect(await sh(project(), script)).toBe(`true ${names}`)
  })

  if (tier !== 'release') worksOnAMac(() => project('node_modules/.bin/leasehold'))

  it("does not shadow the user's Node.js", () => {
    expect(readdirSync(project('node_modules/.bin'))).not.toContain('node')
  })
})
