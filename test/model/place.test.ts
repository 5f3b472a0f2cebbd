import { describe, expect, it } from 'vitest'
import { comparePlaces, describePlace, remember, type FilePlace, type ServerPlace } from '../../src/model/installation/place.ts'

const file: FilePlace = {
  kind: 'file',
  machineId: 'a'.repeat(32),
  bootId: 'boot-1',
  device: '2049',
  inode: '131',
  bornAt: '1780000000000000000',
}
const server: ServerPlace = { kind: 'server', systemId: '7300000000000000001', timeline: 1, databaseOid: '16384' }

describe('the location of an SQLite file', () => {
  it.each<[string, Partial<FilePlace>]>([
    ['nothing: a plain restart, a VACUUM, a folder that was renamed', {}],
    ['a reboot, which gives devices new numbers', { bootId: 'boot-2', device: '64768' }],
    ['a remount in the same boot', { device: '2050' }],
    ['the machine id became unreadable', { machineId: null }],
    ['the file system stopped reporting a creation time', { bornAt: null }],
  ])('is the same after %s', (_, change) => {
    expect(comparePlaces(file, { ...file, ...change })).toEqual({ kind: 'same' })
    expect(comparePlaces({ ...file, ...change }, file)).toEqual({ kind: 'same' })
  })

  it.each<[string, Partial<FilePlace>, RegExp]>([
    ['another machine, also with the same disk', { machineId: 'b'.repeat(32) }, /another machine/],
    ['a copy beside it', { inode: '132' }, /copied or restored/],
    ['a copy that got the same inode number', { bornAt: '1780000000000000001' }, /copied or restored/],
    ['another file system in the same boot, without creation times', { device: '2050', bornAt: null }, /different file system/],
  ])('is elsewhere: %s', (_, change, why) => {
    expect(comparePlaces(file, { ...file, ...change })).toEqual({ kind: 'elsewhere', why: expect.stringMatching(why) as string })
  })
})

describe('the location of a PostgreSQL database', () => {
  it('is the same while cluster, database and timeline are unchanged', () => {
    expect(comparePlaces(server, { ...server })).toEqual({ kind: 'same' })
  })

  it.each<[string, Partial<ServerPlace>, RegExp]>([
    ['a dump restored into another cluster', { systemId: '7300000000000000002', databaseOid: '16390' }, /another PostgreSQL cluster/],
    ['a template copy, or a dump restored beside it', { databaseOid: '16390' }, /not the PostgreSQL database/],
    ['a failover or a point-in-time restore', { timeline: 2 }, /timeline 1 to 2/],
  ])('is elsewhere: %s', (_, change, why) => {
    expect(comparePlaces(server, { ...server, ...change })).toEqual({ kind: 'elsewhere', why: expect.stringMatching(why) as string })
  })

  it('is unknown if the server may not be queried, and names the missing fields', () => {
    const blind = { ...server, systemId: null, timeline: null }
    for (const [then, now] of [
      [server, blind],
      [blind, blind],
    ] as const)
      expect(comparePlaces(then, now)).toEqual({
        kind: 'unknown',
        why: expect.stringMatching(/system identifier and the timeline/) as string,
      })
    // The readable fields still count.
    expect(comparePlaces(blind, { ...blind, databaseOid: '1' }).kind).toBe('elsewhere')
  })

  it('a file that was moved into a server, or back, is elsewhere', () => {
    expect(comparePlaces(file, server).kind).toBe('elsewhere')
    expect(comparePlaces(server, file).kind).toBe('elsewhere')
  })
})

it('keeps fields that a later observation cannot read, so that a difference shows once they are readable again', () => {
  const blind = { ...server, systemId: null, timeline: null }
  expect(remember(server, blind)).toEqual(server)
  expect(comparePlaces(remember(server, blind), { ...server, systemId: '1' }).kind).toBe('elsewhere')
  expect(remember(file, { ...file, bootId: 'boot-2', device: '1', bornAt: null })).toEqual({ ...file, bootId: 'boot-2', device: '1' })
  expect(remember(null, blind)).toEqual(blind)
})

it('a location is described in one line', () => {
  expect(describePlace(file)).toBe(`file inode 131 on device 2049 of machine ${'a'.repeat(32)}`)
  expect(describePlace({ ...server, systemId: null })).toContain('cluster (not readable), timeline 1')
})
