import { existsSync, globSync, readFileSync, statSync } from 'node:fs'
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

/** The pages that a source or deployment file names, as paths with any anchor. `"Heading" in ${manualPage(…)}` names an anchor too. */
const pagesNamedIn = (text: string): string[] => [
  ...Array.from(text.matchAll(/(?:"([^"]+)" in \$\{)?manualPage\('([^']+)'\)/g), ([, heading, page]) =>
    heading === undefined ? `docs/${page}` : `docs/${page}#${anchorsOf(`# ${heading}`)[0]}`,
  ),
  ...(text.match(/\bdocs\/[\w/-]+\.md(#[\w-]+)?/g) ?? []),
]

const deadPages = (text: string): string[] => pagesNamedIn(text).flatMap((page) => deadLinks('README.md', `](${page})`))

describe('messages, alerts and deployment files', () => {
  it('name only pages and headings that exist', () => {
    const files = globSync(['src/**/*.ts', 'deploy/**', 'Dockerfile'], { cwd: root }).filter((file) => statSync(join(root, file)).isFile())
    const naming = files.filter((file) => pagesNamedIn(read(file)).length > 0)
    expect(naming).toEqual(expect.arrayContaining(['Dockerfile', 'deploy/prometheus-rules.yaml', 'src/providers/aws/config.ts']))
    expect(naming.filter((file) => read(file).includes('manualPage(')).length).toBeGreaterThan(3)
    expect(naming.flatMap((file) => deadPages(read(file)).map((page) => `${file}: ${page}`))).toEqual([])
  })

  it('would not hide a missing page or heading', () => {
    const call = (page: string): string => `\${manualPage('${page}')}`
    expect(deadPages(`"Back up" in ${call('guide/backup.md')}, docs/guide/alerts.md#leaseholddown`)).toEqual([])
    expect(deadPages(`${call('none.md')}, "No such" in ${call('guide/backup.md')}. See docs/gone.md, docs/guide/alerts.md#x`)).toEqual([
      'docs/none.md',
      'docs/guide/backup.md#no-such',
      'docs/gone.md',
      'docs/guide/alerts.md#x',
    ])
  })
})

/** The most words, as `wc -w` counts them, in each part of the manual and in one of its pages. Shorten a page before you raise these. */
const budgets = {
  readme: { total: 750, page: 750 },
  guides: { total: 19_600, page: 1400 },
  reference: { total: 33_800, page: 4800 },
  contributors: { total: 5000, page: 1900 },
}

const partOf = (file: string): keyof typeof budgets => {
  if (file === 'README.md') return 'readme'
  if (/\/(provider-contract|testing|performance)\.md$/.test(file)) return 'contributors'
  return /^docs\/(reference\/|glossary|concepts\/limits|guide\/(migrate|upgrade))/.test(file) ? 'reference' : 'guides'
}

/** The pages and parts that exceed their budget, each with its size. */
const overBudget = (texts: readonly (readonly [file: string, text: string])[]): string[] =>
  Object.entries(budgets).flatMap(([part, { total, page }]) => {
    const sizes = texts.filter(([file]) => partOf(file) === part).map(([file, text]) => ({ file, words: text.match(/\S+/g)?.length ?? 0 }))
    const sum = sizes.reduce((words, one) => words + one.words, 0)
    const long = sizes.filter(({ words }) => words > page).map(({ file, words }) => `${file}: ${words}`)
    return sum > total ? [...long, `${part}: ${sum}`] : long
  })

describe('the manual', () => {
  it('stays within its word budgets', () => {
    const generated = pages()
    const written = documents.filter((file) => /^(README|docs\/(?!examples\/))/.test(file) && !(file in generated))
    expect(new Set(written.map(partOf))).toEqual(new Set(Object.keys(budgets)))
    expect(overBudget(written.map((file) => [file, read(file)]))).toEqual([])
  })

  it('would be over budget with one long page, or with many short ones', () => {
    const { page, total } = budgets.guides
    const guide = (words: number) => ['docs/guide/a.md', 'word '.repeat(words)] as const
    expect(overBudget([guide(page)])).toEqual([])
    expect(overBudget([guide(page + 1)])).toEqual([`docs/guide/a.md: ${page + 1}`])
    expect(overBudget([...Array.from({ length: total / 100 }, () => guide(100)), guide(1)])).toEqual([`guides: ${total + 1}`])
  })
})

it('has a header above every table', () => {
  const headless = /^(?!\|).*\n(\|.*)\n(?!\|[ :]*-)/gm
  const rows = documents.flatMap((file) => Array.from(read(file).matchAll(headless), ([, row]) => `${file}: ${row}`))
  expect(rows).toEqual([])
})
