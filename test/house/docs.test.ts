import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { allHelp, helpOf, subcommandsIn } from '../../scripts/command-reference.ts'
import { flagOf, pages, readPage, stalePages } from '../../scripts/docs.ts'
import { resolveConfig, settingNames } from '../../src/model/settings/config.ts'

const root = join(import.meta.dirname, '..', '..')
const read = (file: string): string => readFileSync(join(root, file), 'utf8')
const documents = globSync(['*.md', '{bin,docs,scripts,src,test}/**/*.md'], { cwd: root }).toSorted()

describe('the generated pages', () => {
  it('say what the registries say', () => {
    expect(stalePages(readPage)).toEqual([])
  })

  it('would be found stale after any change, and when they are missing', () => {
    expect(stalePages((path) => `${readPage(path)} `)).toEqual(Object.keys(pages()))
    expect(stalePages(() => null)).toEqual(expect.arrayContaining(['docs/reference/errors.md', 'src/model/wire/leases.ts']))
  })

  it('name the flag of each setting, and none for a secret', async () => {
    const sample = {
      data: '/d',
      host: '::1',
      port: '1',
      url: 'none',
      logLevel: 'warn',
      project: 'p',
      appsetFile: '/f',
      appsetDir: '/d',
      appsetRepo: '/r',
      appsetRevision: 'main',
      appsetPath: 'p',
      appsetIntervalSeconds: '5m',
      controllerId: 'c',
      prune: 'on',
      pruneVolumes: 'on',
      pruneGraceSeconds: '1m',
      pruneVolumeGraceSeconds: '0',
      abandon: 'west',
      volumeJobImage: 'node:24',
      nodeEngines: 'a=unix:///a',
      gitCredentials: '/g',
      gitKnownHosts: '/k',
      sopsAgeKeyFile: '/a',
      webhookSecretFile: '/w',
      swarms: 'unix:///s',
    } as const
    for (const name of settingNames) {
      const flag = flagOf(name)
      if (flag === null) {
        expect(await helpOf(['admin', 'config'])).not.toContain(`--${name}`)
        continue
      }
      const flags = { [name]: sample[name as keyof typeof sample] }
      const result = resolveConfig({ flags, environment: {}, file: null, home: '/h', absolute: (path) => path })
      expect(result.ok && result.settings[name].origin).toBe(`flag ${flag}`)
      expect(await helpOf(['admin', 'config'])).toContain(`${flag} `)
    }
  })
})

/** The relative links of a page, with paths from the root of the checkout. */
const linksIn = (file: string, text: string): { link: string; path: string; anchor: string | undefined }[] =>
  [...text.matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, link]) => link as string)
    .filter((link) => !/^[a-z]+:/.test(link))
    .map((link) => {
      const [path, anchor] = link.split('#')
      return { link, path: path ? join(dirname(file), path) : file, anchor }
    })

const anchorsOf = (text: string): string[] =>
  [...text.matchAll(/^#+ (.*)/gm)].map(([, title]) =>
    (title as string)
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  )

/** Links to a file or heading that does not exist. */
const deadLinks = (file: string, text: string): string[] =>
  linksIn(file, text)
    .filter(({ path, anchor }) => !existsSync(join(root, path)) || (anchor !== undefined && !anchorsOf(read(path)).includes(anchor)))
    .map(({ link }) => link)

/** Paths in code marks that are not there. A name with a `*`, a `<` or a `…` stands for several. */
const deadPaths = (text: string): string[] =>
  [...text.matchAll(/`((?:src|test|docs|scripts|bin)\/[^`\s]*)`/g)]
    .map(([, path]) => path as string)
    .filter((path) =>
      path.includes('*') ? globSync(path, { cwd: root }).length === 0 : !/[<…]/.test(path) && !existsSync(join(root, path)),
    )

/** `test/x.test.ts` "sentence": pairs whose file holds no such test. */
const deadTests = (text: string): string[] =>
  [...text.matchAll(/`(test\/[^`\s]+\.ts)`\s+"([^"]+)"/g)]
    .map(([, file, name]) => ({ file: file as string, name: (name as string).replace(/\s+/g, ' ') }))
    .filter(({ file, name }) => !existsSync(join(root, file)) || !read(file).includes(name))
    .map(({ file, name }) => `${file}: ${name}`)

/** The arguments of each `leasehold` command in a code block or span, up to a comment, a redirection or `--`. */
const commandsIn = (text: string): string[] =>
  [...text.replaceAll('\\\n', '').matchAll(/(?:^ *|`|\| |^\w+=\S+ )(?:bin\/|npx )?leasehold ([a-z][^`\n#>]*)/gm)].map(([, line]) =>
    (line as string).replace(/ -- .*/, '').trim(),
  )

/** Whether `--help` shows the command and each of its flags. A lower-case word after a command group must be a subcommand. */
const isVisible = (line: string, helps: ReadonlyMap<string, string>): boolean => {
  const words = line.split(/ +/)
  const depth = words.findLastIndex((_, index) => helps.has(words.slice(0, index + 1).join(' '))) + 1
  const help = helps.get(words.slice(0, depth).join(' ')) as string
  if (subcommandsIn(help).length > 0 && /^[a-z]/.test(words[depth] ?? '')) return false
  const shown = new Set(help.match(/--[a-z-]+/g))
  return words.filter((word) => word.startsWith('--')).every((flag) => shown.has(flag))
}

describe('the documents', () => {
  it.each(documents)('%s names only links, paths and tests that exist', (file) => {
    const text = read(file)
    expect({ links: deadLinks(file, text), paths: deadPaths(text), tests: deadTests(text) }).toEqual({ links: [], paths: [], tests: [] })
  })

  it('link only to packaged files if they are packaged', () => {
    const { files } = JSON.parse(read('package.json')) as { files: string[] }
    const isPackaged = (path: string): boolean => ['README.md', 'LICENSE', ...files].some((one) => `${path}/`.startsWith(`${one}/`))
    const links = documents.filter(isPackaged).flatMap((file) => linksIn(file, read(file)))
    expect(links.filter(({ path }) => !isPackaged(path))).toEqual([])
  })

  it('have a section for each shipped alert, which names it', () => {
    const rules = read('deploy/prometheus-rules.yaml')
    const anchors = anchorsOf(read('docs/guide/alerts.md')).slice(1)
    expect([...rules.matchAll(/alert: (\w+)/g)].map(([, name]) => name.toLowerCase())).toEqual(anchors)
    expect([...rules.matchAll(/runbook: docs\/guide\/alerts.md#(\w+)/g)].map(([, anchor]) => anchor)).toEqual(anchors)
  })

  it('are all listed in the index of the manual', () => {
    const listed = new Set(['docs/README.md', ...linksIn('docs/README.md', read('docs/README.md')).map(({ path }) => path)])
    expect(documents.filter((file) => file.startsWith('docs/') && !listed.has(file))).toEqual([])
  })

  it('name only commands and flags that --help shows', async () => {
    const helps = await allHelp()
    const named = documents.flatMap((file) => commandsIn(read(file)))
    expect(named.length).toBeGreaterThan(100)
    expect(named.filter((line) => !isVisible(line, helps))).toEqual([])
    expect(['dance', 'admin dance', 'list --dance', 'machine'].filter((line) => isVisible(line, helps))).toEqual([])
  })

  it('would not hide a dead link, path, test or command', () => {
    const text =
      'a [x](nowhere.md#y), [y](#no-heading) of `src/nothing.ts`, `test/house/docs.test.ts` "no such sentence here at all" and `leasehold dance`'
    expect(deadLinks('README.md', text)).toEqual(['nowhere.md#y', '#no-heading'])
    expect(deadPaths(text)).toEqual(['src/nothing.ts'])
    // Concatenated, so that this file does not contain the string it searches for.
    expect(deadTests(text.replace('no such', 'no'.concat('t one such')))).toHaveLength(1)
    expect(commandsIn(text)).toEqual(['dance'])
  })
})

it('has a header above every table', () => {
  const headless = /^(?!\|).*\n(\|.*)\n(?!\|[ :]*-)/gm
  const rows = documents.flatMap((file) => Array.from(read(file).matchAll(headless), ([, row]) => `${file}: ${row}`))
  expect(rows).toEqual([])
})
