/** A real Engine that is slow. */
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline, Transform } from 'node:stream'
import { expect, it, onTestFinished } from 'vitest'
import { openBox } from '../../src/library/index.ts'
import { modes, openComputer } from '../modes/world.ts'
import { startDocker } from '../support/services/docker.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'

withDocker('a busy Engine', () => {
  it.each(modes)('runs and deletes a hundred boxes that are opened and released at once: %s', { timeout: 1_200_000 }, async (mode) => {
    const engine = await startDocker('own')
    onTestFinished(() => engine.stop())
    const { environment, boxes } = await openComputer(mode, engine)
    const warnings = []
    const options = { provider: 'docker', environment, onWarning: (text) => warnings.push(text) }
    const opened = await Promise.all(Array.from({ length: 100 }, () => openBox(options)))
    const results = await Promise.all(opened.map((box) => box.exec(['sh', '-c', `echo ${box.id}`])))
    expect(results.map(({ stdout }) => stdout.trim())).toEqual(opened.map(({ id }) => id))
    expect(await Promise.all(opened.map((box) => box.release()))).toEqual(opened.map(() => ({ deleted: true })))
    expect([warnings, await boxes()]).toEqual([[], {}])
  })

  it.each(modes)('waits for a volume whose deletion outlasts the deadline of other calls: %s', async (mode) => {
    const engine = await dockerEngine()
    const { root, ok, json, boxes } = await openComputer(mode, engine)
    let delayMs = 35_000
    const relay = createServer({ allowHalfOpen: true }, (client) => {
      const upstream = connect({ path: engine.host.replace('unix://', ''), allowHalfOpen: true })
      const delay = new Transform({
        transform(chunk, _encoding, done) {
          if (!/^DELETE \S+volumes/.test(chunk)) return done(null, chunk)
          setTimeout(done, delayMs, null, chunk)
          delayMs = 0
        },
      })
      pipeline(client, delay, upstream, client, () => {})
    }).listen(join(root, 'slow.sock'))
    onTestFinished(() => void relay.close())
    await ok(`backend update boxes --set host=unix://${root}/slow.sock`)
    const { id } = await json('warmup')
    expect(await json(`stop ${id}`)).toMatchObject({ cleanup: { state: 'gone', attempts: 0 } })
    expect([delayMs, await boxes()]).toEqual([0, {}])
  })
})
