import { describe, expect, it } from 'vitest'
import { contested, placeKey, sameSwarm, standingOfRelease, type Desired } from '../../../src/model/prune/places.ts'

const web = { clusterId: 'A', release: 'web' }
const edge = (more: Partial<Desired> = {}): Desired => ({ application: 'edge', clusterId: 'A', releases: ['web'], ...more })

describe('releases on several Swarms', () => {
  it('are one by the Swarm’s own id and the name as a Swarm compares it (prune R76, R80)', () => {
    expect(placeKey(web)).toBe(placeKey({ clusterId: 'A', release: 'WEB' }))
    expect(placeKey(web)).not.toBe(placeKey({ clusterId: 'B', release: 'web' }))
  })

  it('that two applications declare are nobody’s, and the same name on two Swarms is none of it (prune R69, R76)', () => {
    const a = { ...web, application: 'edge' }
    expect(contested([a, { ...a, application: 'shop', release: 'Web' }])).toEqual([
      { clusterId: 'A', release: 'web', applications: ['edge', 'shop'] },
    ])
    expect(contested([a, a, { ...a, application: 'shop', clusterId: 'B' }])).toEqual([])
  })

  it('of two names that turn out to be one Swarm both are told (prune 7.2)', () => {
    const found = [
      { name: 'south', clusterId: 'A' },
      { name: 'north', clusterId: 'A' },
      { name: 'east', clusterId: 'B' },
    ]
    expect(sameSwarm(found)).toEqual([{ clusterId: 'A', names: ['north', 'south'] }])
    expect(sameSwarm(found.slice(1))).toEqual([])
  })
})

describe('what a release on record is to the app set', () => {
  it('is declared, whatever its stamp says, where an application declares it on that very Swarm (prune R16, R76)', () => {
    for (const owner of ['edge', 'gone', null]) expect(standingOfRelease(web, owner, [edge()])).toBe('declared')
    expect(standingOfRelease({ ...web, clusterId: 'B' }, 'gone', [edge()])).toBe('departed')
  })

  it('is departed, orphaned or moved by its application (prune R15, R72, R77)', () => {
    expect(standingOfRelease(web, 'gone', [edge({ releases: [] })])).toBe('departed')
    expect(standingOfRelease(web, 'edge', [edge({ releases: ['other'] })])).toBe('orphaned')
    expect(standingOfRelease(web, 'edge', [edge({ clusterId: 'B' })])).toBe('moved')
  })

  it('is unmanaged without an owner of this controller (prune R7)', () => {
    expect(standingOfRelease(web, null, [edge({ releases: [] })])).toBe('unmanaged')
    expect(standingOfRelease(web, null, [])).toBe('unmanaged')
  })

  it('is unknown while an application that may declare it has not planned, and while its Swarm is not known (prune R20, R23, R30)', () => {
    expect(standingOfRelease(web, 'gone', [edge({ releases: null })])).toBe('unknown')
    expect(standingOfRelease(web, 'gone', [edge({ releases: null, clusterId: null })])).toBe('unknown')
    expect(standingOfRelease(web, 'edge', [edge({ clusterId: null, releases: ['other'] })])).toBe('unknown')
    // One that goes elsewhere can't be about to take it.
    expect(standingOfRelease(web, 'gone', [edge({ releases: null, clusterId: 'B' })])).toBe('departed')
  })
})
