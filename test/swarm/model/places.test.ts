import { describe, expect, it } from 'vitest'
import { contested, placeKey, sameSwarm, classifyRelease, type Desired } from '../../../src/swarm/model/places.ts'

const web = { clusterId: 'A', release: 'web' }
const edge = (more: Partial<Desired> = {}): Desired => ({ application: 'edge', clusterId: 'A', releases: ['web'], ...more })

describe('releases on several Swarms', () => {
  it('are identified by cluster id and case-insensitive name', () => {
    expect(placeKey(web)).toBe(placeKey({ clusterId: 'A', release: 'WEB' }))
    expect(placeKey(web)).not.toBe(placeKey({ clusterId: 'B', release: 'web' }))
  })

  it('are contested if two applications declare them on one Swarm, but not on different Swarms', () => {
    const a = { ...web, application: 'edge' }
    expect(contested([a, { ...a, application: 'shop', release: 'Web' }])).toEqual([
      { clusterId: 'A', release: 'web', applications: ['edge', 'shop'] },
    ])
    expect(contested([a, a, { ...a, application: 'shop', clusterId: 'B' }])).toEqual([])
  })

  it('reports both names if two names point to one Swarm', () => {
    const found = [
      { name: 'south', clusterId: 'A' },
      { name: 'north', clusterId: 'A' },
      { name: 'east', clusterId: 'B' },
    ]
    expect(sameSwarm(found)).toEqual([{ clusterId: 'A', names: ['north', 'south'] }])
    expect(sameSwarm(found.slice(1))).toEqual([])
  })
})

describe('a recorded release', () => {
  it('is declared, whatever its stamp, if an application declares it on that Swarm', () => {
    for (const owner of ['edge', 'gone', null]) expect(classifyRelease(web, owner, [edge()])).toBe('declared')
    expect(classifyRelease({ ...web, clusterId: 'B' }, 'gone', [edge()])).toBe('departed')
  })

  it('is departed, orphaned or moved, depending on its application', () => {
    expect(classifyRelease(web, 'gone', [edge({ releases: [] })])).toBe('departed')
    expect(classifyRelease(web, 'edge', [edge({ releases: ['other'] })])).toBe('orphaned')
    expect(classifyRelease(web, 'edge', [edge({ clusterId: 'B' })])).toBe('moved')
  })

  it('is unmanaged without an owner in this controller', () => {
    expect(classifyRelease(web, null, [edge({ releases: [] })])).toBe('unmanaged')
    expect(classifyRelease(web, null, [])).toBe('unmanaged')
  })

  it('is unknown while an application that may declare it has no plan, or its Swarm is unknown', () => {
    expect(classifyRelease(web, 'gone', [edge({ releases: null })])).toBe('unknown')
    expect(classifyRelease(web, 'gone', [edge({ releases: null, clusterId: null })])).toBe('unknown')
    expect(classifyRelease(web, 'edge', [edge({ clusterId: null, releases: ['other'] })])).toBe('unknown')
    // An application that targets another Swarm cannot be about to take it over.
    expect(classifyRelease(web, 'gone', [edge({ releases: null, clusterId: 'B' })])).toBe('departed')
  })
})
