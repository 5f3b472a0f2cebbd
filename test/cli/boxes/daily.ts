/** Jobs, detached commands, `cp` and `tunnel`, for every kind of box. */
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { executable, freePort } from '../../support/coordinator.ts'

const httpd = (port) => `busybox httpd -f -p 127.0.0.1:${port} -h site`

/** @param serve a command that serves the folder `site` on loopback */
export const supportsDailyUse = (get, serve = httpd) => {
  it('runs a job from a subfolder, and copies files both ways', async () => {
    const box = get()
    onTestFinished(() => rmSync(join(box.folder, '.leasehold.yml')))
    const job = 'run: cat daily/deep/word > made; echo $GREETING >> made\n    download: made'
    box.write({ '.leasehold.yml': `sync: true\nenv: {GREETING: hello}\njobs:\n  test:\n    ${job}\n`, 'daily/deep/word': 'word\n' })
    const cwd = join(box.folder, 'daily/deep')
    const ran = await box.cli(['run', '--id', box.id, '--job', 'test', '--trust', '--download-to', 'got'], { cwd })
    expect(ran).toMatchObject({ status: 0 })
    expect(readFileSync(join(cwd, 'got/made'), 'utf8')).toBe('word\nhello\n')
    expect(await box.cli(['cp', 'daily/deep', `${box.id}:sent`])).toMatchObject({ status: 0 })
    expect(await box.cli(['cp', `${box.id}:sent/word`, 'daily/back'])).toMatchObject({ status: 0 })
    expect(readFileSync(join(box.folder, 'daily/back'), 'utf8')).toBe('word\n')
  })

  it('reaches a detached server through a tunnel, and follows it to its end after a first client was killed', async () => {
    const box = get()
    const port = await freePort()
    const script = `mkdir -p site; echo page > site/index.html; ${serve(port)} & echo $! > server.pid; echo "up $WORD"; wait $!; echo down >&2; exit 3`
    const started = await box.sh(script, ['--detach', '--env', 'WORD=now'])
    expect(started).toMatchObject({ status: 0, out: `${box.id}\n`, err: expect.stringContaining('until its TTL') })
    const follow = () => box.start([executable, 'logs', box.id, '--follow'])
    const [first, tunnel] = [follow(), box.start([executable, 'tunnel', box.id, `:${port}`])]
    onTestFinished(() => [first, tunnel].forEach(({ child }) => child.kill('SIGKILL')))
    await Promise.all([first.printed('up now\n'), tunnel.printed('\n')])
    process.kill(-first.child.pid, 'SIGKILL')
    const page = () => fetch(`http://${/localhost\S+/.exec(tunnel.said.out)[0]}/`).then((response) => response.text())
    await expect.poll(page, { timeout: 20_000 }).toBe('page\n')
    tunnel.child.kill('SIGINT')
    expect((await tunnel.ended).status).toBe(130)
    const second = follow()
    await second.printed('up now\n')
    await box.sh('kill "$(cat server.pid)"')
    expect(await second.ended).toMatchObject({ status: 3, out: expect.stringMatching(/^up now\n(Terminated\n)?down\n$/) })
  })
}
