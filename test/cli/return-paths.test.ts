/** A run, a fetch, `--id` and the library return edits under the same checks. A folder of this machine is the box. */
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { isInDownload } from '../../src/box/transfer/paths.ts'
import { scratchFolder } from '../support/git.ts'
import { until } from '../support/until.ts'
import { filesIn, sh } from './boxes/checkout.ts'
import { localBox } from './boxes/local.ts'
import { interrupted, runnerAt, standInLease } from './boxes/runner.ts'

let root, remove, box, lease, run, back, fetch, leave, library, unsaved, addUnsaved
const home = (script) => sh(join(root, 'home'), script)
const inBox = (script) => sh(join(root, 'there'), script)
const status = () => home('git status --short --ignored')
const copyIn = ({ said }) => filesIn(/A copy is saved for a week in ([^\s,]+)/.exec(said)[1])
const byId = { origin: 'attached' }
const editRecord = (change) => {
  const [file] = globSync(`${root}/home.data/**/synced.json`)
  writeFileSync(file, JSON.stringify(change(JSON.parse(readFileSync(file, 'utf8')))))
}

beforeEach(() => {
  ;({ folder: root, remove } = scratchFolder())
  sh(root, 'git init -qb main home')
  home(`echo a > a; echo b > b; touch -r a b; mkdir src; echo 1 | tee lock src/c; echo deps > .gitignore; git add .; git commit -qm one
    git checkout -qb other; git commit -qm two --allow-empty; git checkout -q main`)
  lease = standInLease()
  box = localBox(join(root, 'there'), { PATH: `${root}:${process.env.PATH}`, HOME: root })
  ;({ run, back, fetch, leave, library, unsaved, addUnsaved } = runnerAt(join(root, 'home'), lease, box))
})
afterEach(() => remove())

describe('earlier edits', () => {
  it.each([
    ['git checkout -q other', ''],
    ['git checkout -qb new other', ''],
    ['git checkout -q --detach other', ''],
    ['git checkout -qb new', ' M a\n'],
    ['git checkout -q --detach', ' M a\n'],
    ['git checkout -qb new; git commit -qm three --allow-empty', ' M a\n'],
    ['git commit -qm three --allow-empty', ' M a\n'],
    ['git commit -qm three --allow-empty; git branch -m trunk', ' M a\n'],
  ])('after "%s" leave the status %j', async (script, wanted) => {
    await run('echo edit > a')
    home(script)
    expect([(await fetch()).state, status()]).toEqual([wanted === '' ? 'failed' : 'saved', wanted])
  })

  it('return to a new branch, although a switch to it during their run was a conflict', async () => {
    expect((await back('echo edit > a', { during: () => void home('git checkout -qb new') })).said).toContain('made on main')
    expect([(await fetch()).state, status()]).toEqual(['saved', ' M a\n'])
  })

  it('return to any branch if version 0.5 wrote the record, which has no change times either', async () => {
    await run('echo edit > a')
    editRecord(({ checkout, history, rows }) => ({ checkout, history, rows: rows.map((row) => row.slice(0, 6)) }))
    home('git checkout -q other')
    expect([(await fetch()).state, status()]).toEqual(['saved', ' M a\n'])
  })

  it('stay in the box after a sync from another branch', async () => {
    await run('echo made >> .gitignore; touch made')
    home('git checkout -q other')
    await run(':')
    expect([(await fetch()).said, status()]).toEqual([expect.stringContaining('exist only in the box: made.'), ''])
  })

  it("are a conflict on any branch while another branch's command may have made them", async () => {
    const syncOther = async () => {
      home('git checkout -q other')
      await run(':')
      inBox('echo late > a; touch made')
    }
    await run(':', { during: syncOther })
    const fetched = await fetch()
    expect([fetched.said, filesIn(/a week in (\S+),/.exec(fetched.said)[1]), status()]).toEqual([
      expect.stringContaining('a, made may belong to main'),
      { a: 'late\n', made: '' },
      '',
    ])
    await run('echo own > b')
    expect([(await fetch()).state, status()]).toEqual(['saved', ' M b\n'])
  })

  describe('after a switch that could not list a folder', () => {
    beforeEach(async () => {
      const deny = `case " $* " in *" ./data "*) [ ! -e ${root}/denied ] || { echo Permission denied >&2; exit 1; } ;; esac`
      writeFileSync(join(root, 'find'), `#!/bin/sh\n${deny}\nexec /usr/bin/find "$@"`, { mode: 0o755 })
      await run('mkdir data empty; touch data/made')
      home('touch ../denied; git checkout -q other')
      await run('touch new empty/new')
      await run(':')
      home('rm ../denied')
    })

    it("are a conflict with the cause, until a sync can list it and leaves out only that folder's files", async () => {
      const { said } = await fetch()
      expect([said, status()]).toEqual([expect.stringMatching(/: data\/made may belong to an earlier branch.*Permission denied/), ''])
      await run('echo own > b')
      expect([(await fetch()).state, status()]).toEqual(['saved', ' M b\n?? empty/\n?? new\n'])
    })

    it('return if that folder has no new file', async () => {
      inBox('rm data/made')
      expect([(await fetch()).state, status()]).toEqual(['saved', '?? empty/\n?? new\n'])
    })
  })
})

describe("the library's return", () => {
  it('is not disturbed by a sync that changed nothing, and lists its backups and the files that stayed', async () => {
    const opened = library()
    home('echo draft > a')
    await opened.sync({ git: true })
    inBox('git status; touch b')
    await run(':', { sync: { git: true } })
    inBox('echo edit > a; mkdir deps; mv b deps')
    const { backups, notReturned, ...result } = await opened.syncBack()
    expect(result).toMatchObject({ written: ['a'], deleted: ['b'], conflicts: [] })
    expect([backups[0].path, filesIn(backups[0].savedTo)]).toEqual(['a', { a: 'draft\n' }])
    expect([notReturned[0].path, filesIn(notReturned[0].savedTo)]).toEqual(['deps/b', { 'changed/deps/b': 'b\n' }])
  })

  it('is a conflict if a later sync has restored a file that it deleted, until its own next sync', async () => {
    const opened = library()
    await opened.sync()
    inBox('rm a; touch new')
    await run(':')
    expect([(await opened.syncBack()).conflicts, status()]).toEqual([['a', 'new'], ''])
    await opened.sync()
    expect(await opened.syncBack()).toMatchObject({ written: ['new'], conflicts: [] })
  })

  it('is a conflict if another branch was synced meanwhile', async () => {
    const opened = library()
    await opened.sync()
    home('git checkout -q other')
    await run('touch migration')
    home('git checkout -q main')
    await run(':')
    const { conflicts, savedTo } = await opened.syncBack()
    expect([conflicts, filesIn(savedTo)['changed/migration'], status()]).toEqual([['migration'], '', ''])
  })

  it('undoes an edit that another fetch has returned', async () => {
    const opened = library()
    await opened.sync()
    inBox('echo debug > a; touch trace')
    await fetch()
    inBox('echo a > a; rm trace')
    expect([await opened.syncBack(), status()]).toMatchObject([{ written: ['a'], deleted: ['trace'] }, ''])
  })
})

describe('the first sync after an unfinished --sync-back', () => {
  it.each(['reused', 'attached'])(
    "copies the command's edits and new files, but no earlier ones, and ends the entry: %s",
    async (origin) => {
      await run('touch earlier')
      await back('echo edit > a; rm b; echo made > new', { during: () => interrupted })
      const next = await back(':', { origin })
      expect(copyIn(next)).toEqual({ 'changed/a': 'edit\n', 'changed/new': 'made\n', 'deleted.txt': 'b\n' })
      expect([status(), unsaved(), inBox('cat new')]).toEqual(['', [], 'made\n'])
    },
  )

  it.each([
    ['excludes', ':', ['docs']],
    ['ignores', 'echo docs/ >> .gitignore', []],
  ])('copies the new files that only this sync %s, and none that were ignored before', async (_, change, excludes) => {
    home('echo local >> .git/info/exclude')
    await back('mkdir docs deps; touch docs/x docs/deps deps/y local', { during: () => interrupted })
    home(change)
    const next = await run(':', { sync: { excludes } })
    expect([copyIn(next), unsaved()]).toEqual([{ 'changed/docs/x': '', 'deleted.txt': '' }, []])
  })

  it('copies the files that the command made after it stopped ignoring them', async () => {
    await back(': > .gitignore; mkdir deps; touch deps/x', { during: () => interrupted })
    expect(copyIn(await run(':'))).toEqual({ 'changed/.gitignore': '', 'changed/deps/x': '', 'deleted.txt': '' })
  })

  it('names a file that is too large and ignored by now, and ends the entry', async () => {
    await back('seq 999 > large', { during: () => interrupted })
    home('echo large >> .gitignore')
    const { said } = await run(':', { sync: { limitBytes: 1000 } })
    expect([said, unsaved()]).toEqual([expect.stringContaining('No copy was saved of large'), []])
  })

  it('ends the entry for an ignored folder whose files are too large only together', async () => {
    await back('mkdir out; seq 200 | tee out/1 out/2', { during: () => interrupted })
    home('echo out >> .gitignore')
    const { said } = await run(':', { sync: { limitBytes: 1000 } })
    expect([said, unsaved()]).toEqual([expect.stringContaining('except of out/'), []])
  })

  it('keeps the entry for a large file that only another branch ignores, also at the sync after it', async () => {
    await back('seq 999 > large', { during: () => interrupted })
    home('git checkout -q other; echo large >> .gitignore')
    for (const _ of [1, 2]) {
      await run(':', { sync: { limitBytes: 1000 } })
      expect(unsaved()).toMatchObject([{ paths: ['large'] }])
    }
  })

  it('leaves a later fetch the files that it excludes and could not copy', async () => {
    await back('mkdir docs; seq 999 > docs/large; touch private', { during: () => interrupted, sync: { excludes: ['private'] } })
    await run(':', { sync: { excludes: ['private', 'docs'], limitBytes: 1000 } })
    await fetch()
    expect([status(), unsaved()]).toEqual(['?? docs/\n', []])
  })

  it('keeps the entry for the files without a copy, until a later sync has copied them', async () => {
    await back('seq 999 | tee a src/large; touch small', { during: () => interrupted })
    const { said } = await run(':', { sync: { limitBytes: 1000 } })
    expect(said).toMatch(/Copy them with "leasehold cp box:src\/large \S+ && leasehold cp box:.leasehold-tree\/replaced-1.tar \S+"/)
    await fetch()
    expect(unsaved()).toMatchObject([{ paths: ['.leasehold-tree/replaced-1.tar'] }])
    await run(':')
    expect([sh(root, 'tar -xOf home.data/replaced/*/changed/.leasehold-tree/*.tar | wc -l').trim(), unsaved()]).toEqual(['999', []])
  })

  it.each(['', 'locked'])('copies the other files if one is unreadable, while %j is ignored', async (ignored) => {
    await back('touch locked; echo edit | tee a b new', { during: () => interrupted })
    home(`echo ${ignored} >> .gitignore`)
    const script = 'case "$*" in *./locked*) echo Permission denied >&2; exit 1 ;; esac'
    writeFileSync(join(root, 'cat'), `#!/bin/sh\n${script}\nPATH=\${PATH#*:}\nexec cat "$@"`, { mode: 0o755 })
    expect([Object.keys(copyIn(await run(':'))).length, unsaved()]).toMatchObject([4, [{ paths: ['locked'] }]])
  })

  it('keeps the entry if the box cannot be listed', async () => {
    await back('touch new', { during: () => interrupted })
    const script = 'case "$*" in *-mindepth*) echo Permission denied >&2; exit 1 ;; esac'
    writeFileSync(join(root, 'find'), `#!/bin/sh\n${script}\nPATH=\${PATH#*:}\nexec find "$@"`, { mode: 0o755 })
    expect([(await run(':')).said, unsaved()]).toMatchObject([expect.stringContaining('Permission denied'), [{ paths: ['.'] }]])
  })
})

it('copies the edited files of a failed download before a sync replaces them', async () => {
  await run('echo result | tee a b src/c')
  addUnsaved({ kind: 'download', paths: ['./a', 's*/'] })
  expect(copyIn(await run(':'))).toEqual({ 'changed/a': 'result\n', 'changed/src/c': 'result\n' })
  expect(unsaved()).toMatchObject([{ paths: ['s*/'] }])
})

it('keeps an entry for the archive of a result that is too large to copy', async () => {
  const archive = '.leasehold-tree/replaced-1.tar'
  await run('seq 999 > src/c')
  addUnsaved({ kind: 'download', paths: ['src/**'] })
  expect((await run(':', { sync: { limitBytes: 1000 } })).said).toContain(`Copy them with "leasehold cp box:${archive} `)
  expect([inBox(`tar -xOf ${archive} | wc -l`).trim(), unsaved().map(({ paths }) => paths)]).toEqual(['999', [['src/**'], [archive]]])
})

it('deletes old archives to make room, except one that is an unsaved result', async () => {
  await run('echo edit > a; cd .leasehold-tree; truncate -s 501MB replaced-1.tar replaced-2.tar')
  addUnsaved({ kind: 'download', paths: ['.leasehold-tree/replaced-1.tar'] })
  await run(':')
  expect(inBox('cd .leasehold-tree; ls *.tar')).toBe('replaced-1.tar\nreplaced-3.tar\n')
})

it.each([
  ['checkout -q other', 'failed', { report: '' }],
  ['checkout -qb new', 'saved', undefined],
])('a fetch after "git %s", which ignores an unfinished --sync-back\'s file, has %s', async (command, state, copy) => {
  await back('touch report', { during: () => interrupted })
  home(`git ${command}; echo report >> .gitignore`)
  const fetched = await fetch()
  const folder = /a week in (\S+),/.exec(fetched.said)?.[1]
  expect([fetched.state, folder && filesIn(folder), existsSync(join(root, 'home/report'))]).toEqual([state, copy, false])
})

it.each([
  ['/w/dist/.hidden', '/w/dist/**', true],
  ['/w/src/deep/c', '/w/s*', true],
  ['/w/src-old/c', '/w/src', false],
  ['/w/src', '/w/src/*', false],
  ['/w/.leasehold-tree/replaced-1.tar', '/w', false],
  ['/w/.leasehold-tree/replaced-1.tar', '/w/.leasehold-tree', true],
])('%s is in a download of %s: %s', (path, source, wanted) => {
  expect(isInDownload(path, source)).toBe(wanted)
})

describe('a command whose client has gone', () => {
  const slow = 'echo; while [ -d "$HOME" ]; do sleep 0.1; done'
  const follow = async (said) => {
    const [, script, group] = /ssh box -- sh -c '(kill -KILL (-\d+))'/.exec(said)
    inBox(script)
    await until(() => !existsSync(`/proc/${-group}/fd/1`), 'the command ends')
  }

  it.each([
    [true, true],
    [true, false],
    [false, true],
  ])('with --sync-back %s stops a run with --sync-back %s, which returns nothing by id', async (first, second) => {
    await leave(`echo half > a; ${slow}`, { sync: { back: first } })
    const { message } = await run('touch ran', { ...byId, sync: { back: second } }).catch((error) => error)
    expect([message, status(), inBox('cat a; ls ran || :')]).toEqual([expect.stringContaining('its client has gone'), '', 'half\n'])
    await follow(message)
    await back(':')
    expect(unsaved()).toEqual([])
  })

  it('counts while a child of it runs, unlike the background job of a command that has ended', async () => {
    await back(`{ ${slow}; } > /dev/null 2>&1 &`)
    expect((await back('echo edit > a')).said).not.toMatch(/client has gone|another command/)
    await leave(`{ ${slow}; } & echo $$ > ../pid; until [ -e ../go ]; do sleep 0.1; done`)
    const leader = inBox('touch ../go; cat ../pid').trim()
    await until(() => !existsSync(`/proc/${leader}/fd/1`), 'the command ends')
    const { message } = await back(':').catch((error) => error)
    expect(message).toContain('its client has gone')
    inBox(/kill -KILL -\d+/.exec(message)[0])
  })

  it("stops another checkout's --sync-back, but not its plain run", async () => {
    sh(root, 'git clone -q home clone')
    const clone = runnerAt(join(root, 'clone'), lease, box)
    await leave(slow, { sync: { back: true } })
    await until(async () => (await clone.run(':', byId)).said.includes('its client has gone'), 'the session has closed')
    await follow((await clone.back(':', byId).catch((error) => error)).message)
  })

  it('only causes a warning if neither run uses --sync-back, and a live client causes none', async () => {
    await run(':', { during: async () => expect((await run(':')).said).not.toContain('client has gone') })
    await leave(slow)
    await follow((await run(':')).said)
    expect((await run(':')).said).not.toContain('client has gone')
  })

  it("keeps its download's entry through a sync that copies the file, because it may write that again", async () => {
    await leave(`echo half > a; ${slow}`)
    addUnsaved({ kind: 'download', paths: ['a'] })
    const next = await run(':')
    expect([copyIn(next), unsaved()]).toMatchObject([{ 'changed/a': 'half\n' }, [{ paths: ['a'] }]])
    await follow(next.said)
  })

  it("keeps its entry through the library's sync, which only warns", async () => {
    await leave(slow, { sync: { back: true } })
    const opened = library()
    await opened.sync()
    expect(unsaved()).toMatchObject([{ paths: ['.'] }])
    await follow(opened.lines.join('\n'))
    await opened.sync()
    expect(unsaved()).toEqual([])
  })
})

describe('the install', () => {
  const install = { run: 'mkdir -p deps; cp lock deps; echo >> deps/count; touch generated', files: ['./lock'] }
  const installs = () => inBox('wc -l < deps/count').trim()

  it.each([install, undefined])('runs again after a sync has undone an edit of its file, with install %j', async (during) => {
    await run('echo 2 | tee lock deps/lock', { install })
    await run(':', { install: during })
    await run(':', { install })
    expect([inBox('cat deps/lock'), installs()]).toEqual(['1\n', '2'])
  })

  it('is skipped if its file was only written again, and its own files cause no warning', async () => {
    await run('echo 1 > lock; echo edit > a; touch made', { install })
    expect((await back(':', { install })).said).toContain('exist only in the box: made.')
    expect(installs()).toBe('1')
  })

  it("does not wait for another run's --sync-back unless it is due", async () => {
    await run(':', { install })
    await back(':', { during: async () => expect((await run(':', { install })).said).not.toContain('waiting') })
  })
})

it('takes new change times alone for no edit, and reads such files once', async () => {
  await run('mv src moved; mv moved src; chmod 600 a; chmod 644 a; ln b deps')
  expect((await run(':')).said).toBe('synced 0 files (0 B), 5 unchanged, 0 deleted\n')
  writeFileSync(join(root, 'cat'), `#!/bin/sh\necho "$@" >> ${root}/read\nPATH=\${PATH#*:}\nexec cat "$@"`, { mode: 0o755 })
  await run('touch -r b a.new; echo B > a.new; touch -r b a.new; mv a.new b')
  expect(sh(root, 'cat read')).not.toContain('./')
  expect((await run(':')).said).toMatch(/made in the box: b\. .*--sync-back/)
})

it('can repeat a merge of a default branch that has another file, which it archives', async () => {
  home('mkdir lib; echo m > lib/m; git add lib; git commit -qm m; git checkout -q other')
  const merge = () => run('touch own; git -c user.name=t -c user.email=t@example.test merge -q --no-edit main', { sync: { git: true } })
  expect([(await merge()).status, (await merge()).status]).toEqual([0, 0])
  await run(':', { sync: { git: true } })
  expect(inBox('git status --short; tar -xOf .leasehold-tree/replaced-1.tar ./lib/m')).toBe('?? own\nm\n')
})

it('takes the files that a failed sync did not deliver for no edits', async () => {
  await run(':')
  home('echo newer > src/c; touch src/new')
  const script = 'case "$*" in *src/) echo Permission denied >&2; exit 1 ;; esac'
  writeFileSync(join(root, 'mv'), `#!/bin/sh\n${script}\nPATH=\${PATH#*:}\nexec mv "$@"`, { mode: 0o755 })
  await expect(run(':')).rejects.toThrow('Permission denied')
  sh(root, 'rm mv')
  inBox('echo edit > a')
  const { said } = await run(':')
  expect([said.match(/in the box: .*?\./g), inBox('cat src/c src/new')]).toEqual([['in the box: a.'], 'newer\n'])
})
