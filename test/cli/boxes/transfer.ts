/** `--env`, `--download` and `--sync` against a real box. */
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'

const oddNames = ['-rf', '@list', 'a b', "it's", '$(touch pwned)', 'two\nlines', 'back\\nslash', '*', 'ünï', `${'long/'.repeat(30)}name`]

const tree = (folder) =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => !statSync(join(folder, path)).isDirectory())
    .toSorted()

export const passesVariablesAndDownloads = (box) => {
  it('sets variables as data, and keeps their values out of every argument list', async () => {
    const value = `s3cret-${process.pid} '"$(x)\nline=2`
    const words = [...box().prefix.slice(0, -1), '--env', 'KEY', '-e', 'B=x=y', '-e', 'EMPTY=', '--']
    const script = 'printf "%s|%s|%s|" "$KEY" "$B" "${EMPTY-unset}"; read line; env'
    const { child, ended, printed } = box().start([...words, 'sh', '-c', script], { env: { KEY: value } })
    await printed('|x=y|')
    const commandLines = await box().start(['sh', '-c', 'cat /proc/[0-9]*/cmdline']).ended
    child.stdin.end('\n')
    const { out } = await ended
    expect(out.startsWith(`${value}|x=y||`)).toBe(true)
    expect(out).not.toMatch(/^(_lh_|LC_LEASEHOLD)/m)
    expect(commandLines.out).toContain('"$KEY"')
    expect(commandLines.out).not.toContain(`s3cret-${process.pid}`)
  })

  it('passes three variables of 48 kB', async () => {
    const env = Object.fromEntries(['A', 'B', 'C'].map((name) => [name, name.repeat(48_000)]))
    const { out } = await box().sh('printf %s "$A$B$C" | wc -c', ['-e', 'A', '-e', 'B', '-e', 'C'], { env })
    expect(out).toBe('144000\n')
  })

  it('downloads into a new folder, also after a failure, without links or special modes', async () => {
    const script = `mkdir -p out/deep; echo 1 > out/deep/a; echo 2 > 'back\\n *'; ln out/deep/a out/hard; ln -s /etc out/link; chmod 4755 out/hard; exit 3`
    const { status, err } = await box().sh(script, ['--download', 'out/', '--download', 'out/deep', '--download', './back\\n *'])
    const [, folder] = /downloaded 3 files to (.*\/leasehold-[\w-]+)\n.*warning: .*skipped.*out\/link/.exec(err) ?? [err]
    expect([status, tree(folder)]).toEqual([3, ['.gitignore', 'back\\n *', 'out/deep/a', 'out/hard']])
    expect(statSync(join(folder, 'out/hard')).mode & 0o7100).toBe(0o100)
    rmSync(folder, { recursive: true })
  })

  it('saves a .gitignore unchanged, and warns that the new folder is then not ignored', async () => {
    const { err } = await box().sh('echo dist > .gitignore', ['--download', '.gitignore'])
    const [, folder] = /do not ignore (.*\/leasehold-[\w-]+),/.exec(err) ?? [err]
    expect(readFileSync(join(folder, '.gitignore'), 'utf8')).toBe('dist\n')
    await box().sh('rm .gitignore')
    rmSync(folder, { recursive: true })
  })

  it('does not write through a link in the folder of --download-to', async () => {
    const [to, outside] = ['to', 'outside'].map((name) => join(box().root, name))
    for (const folder of [to, outside]) mkdirSync(folder)
    symlinkSync(outside, join(to, 'out'))
    await box().sh('true', ['--download', 'out/deep/a', '--download-to', to])
    expect(readdirSync(outside)).toEqual([])
    rmSync(join(to, 'out'), { recursive: true })
    expect((await box().sh('true', ['--download', 'out/deep/a', '--download-to', to])).status).toBe(0)
    expect(tree(to)).toEqual(['out/deep/a'])
  })

  it('fails when a download is missing', async () => {
    const { status, err } = await box().sh('rm -rf out back*', ['--download', 'nothing', '--download-to', join(box().root, 'to')])
    expect([status, err]).toEqual([125, expect.stringMatching(/--download failed: .*nothing.*No such file/)])
  })
}

export const syncs = (box) => {
  const sync = async (script, more) => {
    const { status, out, err } = await box().sh(script, ['--sync'], more)
    return { status, out, summary: /--sync failed.*/.exec(err)?.[0] ?? err }
  }
  const here = (path) => join(box().folder, path)

  it('sends tracked and unignored files under any name, and links as links', async () => {
    box().write({ '.gitignore': '*.log\n', 'tracked.log': 't', 'ignored.log': 'i', 'src/a': 'a', 'old/b': 'b', tool: 'echo tool\n' })
    box().write(Object.fromEntries(oddNames.map((name) => [`odd/${name}`, name])))
    box().write({ '-top': '', '@top': '' })
    box().git('add', '-f', 'tracked.log', 'src', 'old')
    chmodSync(here('tool'), 0o755)
    writeFileSync(join(box().root, 'secret'), 'secret')
    symlinkSync('../secret', here('link'))
    const to = join(box().root, 'odd')
    const { out } = await box().sh('ls -A; ./tool; [ -h link ] && [ ! -e link ] && echo dangling', [
      '--sync',
      '--download',
      'odd',
      '--download-to',
      to,
    ])
    expect(out.split('\n').toSorted()).toEqual([
      '',
      '-top',
      '.gitignore',
      '.leasehold-tree',
      '@top',
      'dangling',
      'link',
      'odd',
      'old',
      'src',
      'tool',
      'tool',
      'tracked.log',
    ])
    expect(tree(join(to, 'odd'))).toEqual(oddNames.toSorted())
    for (const name of oddNames) expect(readFileSync(join(to, 'odd', name), 'utf8')).toBe(name)
  })

  it("prints no summary the second time, and runs in the caller's subfolder", async () => {
    const again = await sync('ls; echo made > made; echo changed > ../tool', { cwd: here('src') })
    expect(again).toEqual({ status: 0, out: 'a\n', summary: expect.not.stringContaining('synced') })
  })

  it('sends what changed on either side, and deletes only files that it sent', async () => {
    box().write({ 'tracked.log': 'T' })
    for (const folder of ['src', 'old']) rmSync(here(folder), { recursive: true })
    expect(await sync('cat tracked.log tool; ls src; [ -e old ] || echo gone')).toEqual({
      status: 0,
      out: 'Techo tool\nmade\ngone\n',
      summary: expect.stringContaining('replaced edits that were made in the box: tool'),
    })
  })

  it('syncs back after a failed command, and earlier edits before it sends anything', async () => {
    box().write({ 'back/early': '1', 'back/late': '1', 'back/gone': '1' })
    await sync('echo 2 > back/early')
    const ran = await box().sh('cat back/early; echo 3 > back/late; rm back/gone; exit 4', ['--sync-back'])
    expect(ran).toMatchObject({ status: 4, out: '2\n', err: expect.stringContaining('2 files: back/late, back/gone (deleted)') })
    expect(tree(here('back')).map((name) => readFileSync(here(`back/${name}`), 'utf8'))).toEqual(['2\n', '3\n'])
  })

  it('finds the programs of the login profile, in run and in ssh', async () => {
    const install = `mkdir -p /tmp/tools; echo 'echo found' > /tmp/tools/mine; chmod +x /tmp/tools/mine; echo PATH=/tmp/tools >> ~/.profile`
    expect(await box().sh(`mkdir -p ~; ${install}`)).toMatchObject({ status: 0 })
    const [run, ssh] = [await box().sh('mine | cat'), await box().cli(['ssh', box().id], { input: 'mine | cat; rm ~/.profile\n' })]
    expect([run.out, ssh.out]).toEqual(['found\n', 'found\n'])
  })

  it('neither writes nor deletes through a link on the box', async () => {
    box().write({ 'moved/file': 'sent' })
    await sync('mv moved elsewhere; ln -s elsewhere moved')
    box().write({ 'moved/file': 'newer' })
    expect(await sync('echo ran')).toEqual({ status: 125, out: '', summary: expect.stringContaining('moved is a folder here') })
    rmSync(here('moved'), { recursive: true })
    expect((await sync('cat elsewhere/file')).out).toBe('sent')
    expect(existsSync(here('pwned'))).toBe(false)
  })
}
