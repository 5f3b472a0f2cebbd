/** Random edits in two checkouts and a box, between syncs, returns and downloads, some of which are cut off. */
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { Transform } from 'node:stream'
import fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { scratchFolder } from '../support/git.ts'
import { tier } from '../support/tiers.ts'
import { checkoutAt, filesIn, sh } from './boxes/checkout.ts'
import { busyBox, localBox } from './boxes/local.ts'

/** Ends the input of each script after this many bytes. */
const cutOff = (box, limit) => ({
  ...box,
  async open(words) {
    const channel = await box.open(words)
    let left = limit
    const stdin = new Transform({
      transform(chunk, _encoding, done) {
        if (left > 0) this.push(chunk.subarray(0, left))
        if (left > 0 && left <= chunk.length) this.push(null)
        left -= chunk.length
        done()
      },
    })
    stdin.pipe(channel.stdin.on('error', () => {}))
    return { ...channel, stdin }
  },
})

const step = fc.record({
  action: fc.constantFrom('edit', 'edit', 'delete', 'box edit', 'box edit', 'box delete', 'sync', 'sync', 'back', 'back', 'download'),
  switches: fc.constantFrom(false, false, false, false, false, true),
  path: fc.constantFrom('a', 'b', 'src/c', 'src/d e', 'src/deep/f'),
  cut: fc.constantFrom(null, null, null, null, null, null, 150, 300, 500),
})
const seeds = Array.from({ length: Number(process.env.LEASEHOLD_SYNC_RUNS ?? (tier === 'release' ? 8 : 1)) }, (_, at) => at + 1)

it.each(seeds)("the box gets the caller's tree, and no edit vanishes without a warning and a copy (seed %i)", async (seed) => {
  const { folder: root, remove } = scratchFolder()
  onTestFinished(remove)
  const there = join(root, 'there')
  const whole = seed % 2 === 0 && fs.existsSync('/bin/busybox') ? busyBox(there, root) : localBox(there)
  let box = whole
  const checkouts = ['one', 'two'].map((name) => checkoutAt(root, name, () => box))
  for (const checkout of checkouts) checkout.sh('echo same > README')
  await checkouts[0].sync()
  let lastSynced = checkouts[0]
  let sentPaths = []
  /** Each content is unique. This has those that were written in the box and never delivered, with the checkout that had synced last. */
  const madeInBox = new Map()
  const isSaved = (content) => sh(root, `grep -rlF ${content} backups there/.leasehold-tree || :`) !== ''

  for (const [at, { action, switches, path, cut }] of fc.sample(step, { seed, numRuns: 60, unbiased: true }).entries()) {
    if (switches) checkouts.reverse()
    const [checkout] = checkouts
    const file = join(action.startsWith('box') ? there : checkout.folder, path)
    const content = `content-${1000 + at}`
    if (action.endsWith('delete')) fs.rmSync(file, { force: true })
    if (action.endsWith('edit')) {
      fs.mkdirSync(dirname(file), { recursive: true })
      fs.writeFileSync(file, content)
      // The kernel's clock may not have ticked since the last write.
      fs.utimesSync(file, at, at)
    }
    if (action === 'box edit') madeInBox.set(content, lastSynced)
    if (!['sync', 'back', 'download'].includes(action)) continue

    const before = { home: checkout.files(), box: filesIn(there) }
    box = cut === null ? whole : cutOff(whole, cut)
    const result = await checkout[action]().catch((error) => (cut === null ? Promise.reject(error) : null))
    const after = { home: checkout.files(), box: filesIn(there) }
    const vanished = (side) => Object.entries(before[side]).filter(([name, text]) => after[side][name] !== text)
    const edits = [...vanished('home'), ...vanished('box').filter(([, text]) => madeInBox.has(text))]
    const arrived = Object.entries(after.home).filter(([name, text]) => before.home[name] !== text)
    const hasSynced = action === 'sync' && result !== null
    expect({
      step: `${at}: ${action}`,
      unsaved: edits.filter(([, text]) => !isSaved(text)),
      unreported: edits.filter(
        ([name]) =>
          result !== null &&
          !result.warnings
            .join()
            .split(/[,.:] |of | is /)
            .includes(name),
      ),
      outdated: hasSynced ? [...sentPaths, ...Object.keys(after.home)].filter((name) => after.box[name] !== after.home[name]) : [],
      foreign: action === 'back' ? arrived.filter(([, text]) => madeInBox.has(text) && madeInBox.get(text) !== checkout) : [],
      despiteConflict: result?.conflicts?.length ? [...arrived, ...vanished('home')] : [],
    }).toEqual({ step: `${at}: ${action}`, unsaved: [], unreported: [], outdated: [], foreign: [], despiteConflict: [] })
    for (const [, text] of arrived) madeInBox.delete(text)
    if (action === 'back') sentPaths = sentPaths.filter((name) => name in after.box)
    if (!hasSynced) continue
    lastSynced = checkout
    sentPaths = Object.keys(after.home)
  }
})
