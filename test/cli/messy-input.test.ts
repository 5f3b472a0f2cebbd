import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { sandbox, type Sandbox } from './run-cli.ts'

let box: Sandbox
beforeEach(() => void (box = sandbox('none')))
afterEach(() => box.remove())

const write = (name: string, content: string | Buffer) => writeFileSync(join(box.root, 'repository', name), content)
const config = (content: string | Buffer, environment = {}) => {
  write('leasehold.yml', content)
  return box.run(['admin', 'config', '--json'], { environment })
}
const utf16 = (text: string) => Buffer.from(text, 'utf16le')
const latin1 = (text: string) => Buffer.from(text, 'latin1')
const saved: [string, (text: string) => string | Buffer][] = [
  ['CR line ends', (text) => text.replaceAll('\n', '\r')],
  ['CRLF line ends', (text) => text.replaceAll('\n', '\r\n')],
  ['a byte order mark', (text) => `\ufeff${text}`],
  ['UTF-16LE', (text) => utf16(`\ufeff${text}`)],
  ['UTF-16BE', (text) => utf16(`\ufeff${text}`).swap16()],
  ['a Latin-1 comment', (text) => latin1(text.replace('# ', '# é'))],
]
const bomb = (leaf: string, levels: number) =>
  Array.from(
    { length: levels },
    (_, at) =>
      `k${at}: &k${at} [${
        at === 0
          ? leaf
          : Array(10)
              .fill(`*k${at - 1}`)
              .join()
      }]`,
  ).join('\n')

describe('leasehold.yml', () => {
  const clean = '# settings\nport: 7500\nlogLevel: warn\neventsTtlSeconds: 7d\n'

  it.each<(typeof saved)[number]>([
    ...saved,
    ['upper case', (text) => text.replace('warn', 'WARN').replace('7d', '7D')],
    ['weeks', (text) => text.replace('7d', '1w')],
    ['stray whitespace', (text) => text.replace('7500', '" 7500 "').replace('warn', 'warn\u00a0')],
    ['a tag', (text) => text.replace('warn', '!level warn')],
  ])('reads the same with %s', async (_name, change) => {
    const expected = await config(clean)
    expect(expected).toMatchObject({ status: 0, out: expect.stringContaining('7500') })
    expect(await config(change(clean))).toEqual(expected)
  })

  it.each([
    ['60,000 keys', Array.from({ length: 60_000 }, (_, at) => `k${at}: v\n`).join(''), 'larger than 256 KiB'],
    ['nested aliases', bomb('1', 12), 'limit of 500000 values'],
    ['nested aliases of an empty list', bomb('', 12), 'limit of 500000 values'],
    ['an alias inside its anchor', 'swarms: &a {west: *a}', 'inside its own anchor'],
    ['deep nesting', `swarms: ${'['.repeat(20_000)}`, 'the limit is 100 levels'],
    ['a no-break space after the only key', 'port:\u00a07500\n', ':1: found a no-break space (U+00A0)'],
    ['a no-break space after a key', 'host: a\nport:\u00a07500\nlogLevel: warn\n', ':2: found a no-break space (U+00A0)'],
    ['no-break spaces as indentation', 'swarms:\n\u00a0\u00a0west: ssh://west\n', ':2: found a no-break space (U+00A0)'],
    ['a no-break space before a comment', 'port: 7500\u00a0# web\n', 'contains a no-break space (U+00A0)'],
    ['UTF-16 without a byte order mark', utf16(clean), 'Save it as UTF-8'],
    ['a Latin-1 value', latin1('port: 7500\ntoken: canaryé\n'), ':2: the file has an undecodable byte here. Save it as UTF-8'],
    ['a token that looks like an alias', 'token: *canary\n', 'has no anchor'],
    ['a token that looks like a block', 'token: |canary\n', 'block scalar header'],
  ])('is rejected in one line with %s', async (_name, text, cause) => {
    const { status, err } = await config(text)
    expect([status, err]).toEqual([2, expect.stringMatching(/^.*leasehold\.yml:.*\n$/)])
    expect(err).toContain(cause)
    expect(err).not.toContain('canary')
  })
})

describe('environment variables', () => {
  it('that Kubernetes injects are ignored without a warning', async () => {
    const injected = {
      LEASEHOLD_PORT: 'tcp://10.0.0.1:7400',
      LEASEHOLD_SERVICE_HOST: '10.0.0.1',
      LEASEHOLD_SERVICE_PORT: '7400',
      LEASEHOLD_SERVICE_PORT_HTTP: '7400',
      LEASEHOLD_PORT_7400_TCP: 'tcp://10.0.0.1:7400',
      LEASEHOLD_PORT_7400_TCP_ADDR: '10.0.0.1',
      LEASEHOLD_DB_PORT: 'tcp://[fd00::1]:5432',
    }
    expect(await config('port: 7500', injected)).toEqual({ ...(await config('port: 7500')), status: 0, err: '' })
    expect((await config('', { LEASEHOLD_HTTP_PORT: '80' })).err).toContain('unknown environment variable LEASEHOLD_HTTP_PORT')
  })

  it('may name a PostgreSQL socket', async () => {
    expect((await config('', { LEASEHOLD_DATABASE_URL: 'postgres://u:p@/db?host=/run/postgresql' })).status).toBe(0)
    expect((await config('', { LEASEHOLD_DATABASE_URL: 'mysql://u:p@/db' })).status).toBe(2)
  })

  it('are trimmed, except for paths', async () => {
    const expected = await config('', { LEASEHOLD_PORT: '7500', LEASEHOLD_TOKEN: 'abc', LEASEHOLD_LOG_LEVEL: 'info' })
    expect(await config('', { LEASEHOLD_PORT: '7500\r', LEASEHOLD_TOKEN: 'abc\n', LEASEHOLD_LOG_LEVEL: ' INFO' })).toEqual(expected)
    expect((await config('', { LEASEHOLD_DATA: join(box.root, 'a ') })).out).toContain('/a "')
  })
})

describe('application files', () => {
  const files = {
    'releases.yaml': '# releases\nreleases:\n- name: web\n  wave: 1\n  compose: [compose.yaml]\n  values: [values.yaml]\n',
    'compose.yaml': '# web\nservices:\n  web:\n    image: nginx:${TAG}\n    env_file: web.env\n',
    'values.yaml': '# values\nTAG: 1.30\n',
    'web.env': '# env\nA=1\nB=2\n',
  }
  const validate = (change: (text: string) => string | Buffer) => {
    for (const [name, text] of Object.entries(files)) write(name, change(text))
    return box.run(['swarm', 'validate', '--file', 'releases.yaml', '--json'], { environment: {} })
  }

  it.each<(typeof saved)[number]>([...saved, ['a quoted wave', (text) => text.replace('wave: 1', 'wave: "1"')]])(
    'read the same with %s',
    async (_name, change) => {
      const expected = await validate((text) => text)
      expect(expected.status).toBe(0)
      expect(await validate(change)).toEqual(expected)
    },
  )

  it.each([
    ['- name', '-\u00a0name'],
    ['name: web', 'name: web\u00a0'],
    ['    image', '  \u00a0\u00a0image'],
    ['TAG: ', 'TAG:\u00a0'],
    ['env_file:', 'env_file\u00a0:'],
    ['A=1', 'A\u00a0=1'],
  ])('name a no-break space in %j', async (from, to) => {
    const { status, out } = await validate((text) => text.replace(from, to))
    expect(status).not.toBe(0)
    expect(out).toContain('a no-break space (U+00A0)')
  })

  it.each([
    ['UTF-16 without a byte order mark', utf16],
    ['an env file in UTF-16 without one', (text) => (text.startsWith('# env') ? utf16(text) : text)],
    ['a Latin-1 value', (text) => latin1(text.replace('1.30', 'é'))],
    ['a Latin-1 key', (text) => latin1(text.replace('    env_file', '    labels: {é: a}\n    env_file'))],
    ['a Latin-1 value in an env file', (text) => latin1(text.replace('A=1', 'A=é'))],
  ])('are refused with %s', async (_name, change) => {
    expect(await validate(change)).toMatchObject({ status: 2, out: expect.stringContaining('Save it as UTF-8') })
  })

  it('may have U+FFFD as an escape, and a Latin-1 comment before a block', async () => {
    const labels = '    labels:\n      a: "\\uFFFD"\n      b: | # é\n        c\n    env_file'
    expect((await validate((text) => latin1(text.replace('    env_file', labels)))).status).toBe(0)
  })

  it('may have a no-break space in a value or at the end of a free-form key', async () => {
    const labels =
      '    labels:\n      a: Note:\u00a0b\n      c: |\n        \u00a0d\n      Nom\u00a0: e\n      f:\n        Note:\u00a0g\n    env_file'
    expect((await validate((text) => text.replace('    env_file', labels))).status).toBe(0)
  })
})
