/** Opens the SQLite file in its first argument, and prints the time inside a transaction, outside it and a little later. */
import { openStore } from '../../../src/store/open.ts'

const [target, wallOffsetMs] = process.argv.slice(2) as [string, string]
// A wall clock that is wrong from this process's start on.
const right = Date.now.bind(Date)
Date.now = () => right() + Number(wallOffsetMs)
const store = await openStore(target)
const inside = await store.write(async (tx) => tx.now)
const outside = await store.now()
// Measures how the store counts 30 ms of process time.
const start = performance.now()
while (performance.now() - start < 30);
const later = await store.write(async (tx) => tx.now)
process.stdout.write(`${JSON.stringify({ wall: Date.now(), inside, outside, later })}\n`)
await store.close()
