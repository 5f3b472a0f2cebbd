import { expect, it } from 'vitest'
import { listeningPorts, processesOf } from '../../src/model/repo/listeners.ts'

it("finds a command's group, its session and their descendants, but no other process", () => {
  const stats = ['1 (init) S 0 1 1', '10 (sh) S 9 10 10', '11 (a) b) S 1 10 10', '12 (daemon) S 11 12 12', '20 (other) S 1 20 20']
  expect(processesOf(10, stats.map((line) => `${line} 0 -1\n`).join(''))).toEqual([10, 11, 12])
})

it.each([
  ['00000000:0BB8', '0A', 7, [3000]],
  ['00000000000000000000000001000000:0BB8', '0A', 7, [3000]],
  ['0B00007F:0BB8', '0A', 7, []],
  ['0100007F:0BB8', '01', 7, []],
  ['0100007F:0BB8', '0A', 77, []],
])('takes %s in the state %s with the inode %i for %j', (address, state, inode, ports) => {
  const table = `   0: ${address} 00000000:0000 ${state} 00000000:00000000 00:00000000 00000000  1000        0 ${inode} 1 0000000000000000 100\n`
  expect(listeningPorts(table, 'lrwx------ 1 app app 64 Jan  1 00:00 18 -> socket:[7]\n')).toEqual(ports)
})
