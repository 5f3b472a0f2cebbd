import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  applicationOf,
  controllerIdOf,
  controllerIdProblem,
  controllerNameProblem,
  controllerOf,
  declaredButUnclaimed,
  ownedBy,
  ownerId,
  ownerProblem,
  parseStamp,
  stampOf,
} from '../../../src/model/swarm/owner.ts'

const controllerIds = fc.stringMatching(/^[^/:\s\uFEFF]{1,40}$/u).filter((id) => controllerIdProblem(id) === null)
const applications = fc.stringMatching(/^[a-z0-9][a-z0-9._-]{0,20}$/)
const releases = fc.stringMatching(/^[A-Za-z0-9][A-Za-z0-9_.-]{0,20}$/)

describe('an owner id', () => {
  it('is cd/<controller>/<application>, and parses only for the same controller', () => {
    fc.assert(
      fc.property(controllerIds, applications, controllerIds, (controller, application, other) => {
        const id = ownerId(controller, application)
        expect(id).toBe(`cd/${controller}/${application}`)
        expect(applicationOf(id, controller)).toBe(application)
        expect(controllerOf(id)).toBe(controller)
        if (other !== controller) expect(applicationOf(id, other)).toBeNull()
      }),
    )
  })

  it('uses `default` for an empty controller id, when writing and when reading', () => {
    expect(controllerIdOf('')).toBe('default')
    expect(ownerId('', 'edge')).toBe('cd/default/edge')
    expect(applicationOf(ownerId('', 'edge'), '')).toBe('edge')
    expect(applicationOf(ownerId('', 'edge'), 'default')).toBe('edge')
    expect(applicationOf(ownerId('default', 'edge'), '')).toBe('edge')
  })

  it.each([
    '',
    'cd/prod/',
    'cd/prod',
    'cd/edge',
    'apply/prod',
    'flux/prod',
    'cdx/prod/edge',
    'cd/prodx/edge',
    'edge',
    'cd/prod/edge/extra',
    'CD/prod/edge',
    ' cd/prod/edge',
  ])('of %j does not belong to the controller prod', (text) => {
    expect(applicationOf(text, 'prod')).toBeNull()
  })

  it.each(['a/b', 'a:b', 'a b', 'a\tb', 'a\u00a0b', 'a\u2003b', 'a\u3000', '\ufeffa', 'a'.repeat(41)])(
    'cannot be built for the controller id %j',
    (id) => {
      expect(controllerIdProblem(id)).not.toBeNull()
      expect(() => ownerId(id, 'edge')).toThrow('controller id')
    },
  )

  it('accepts any other controller id, but not an empty one as an id of its own', () => {
    for (const id of ['prod', 'Prod.1', 'é', 'a'.repeat(40), '-']) expect(controllerIdProblem(id)).toBeNull()
    expect(controllerIdProblem('')).not.toBeNull()
  })

  it.each(['', 'Edge', '-edge', 'edge/x', 'ed ge', 'edge:x', '.e'])('cannot be built for the application %j', (application) => {
    expect(() => ownerId('prod', application)).toThrow('not a valid application name')
  })

  it('with a colon is refused before anything is written', () => {
    expect(ownerProblem('cd/prod/ed:ge')).not.toBeNull()
    expect(ownerProblem('cd/prod/edge')).toBeNull()
    expect(() => stampOf('cd/prod/ed:ge', 'web')).toThrow('contains ":"')
  })

  it('of a controller whose id is not a valid config name is refused before any change', () => {
    for (const id of ['é', 'a-', 'a+b', '_']) expect(controllerNameProblem(id)).not.toBeNull()
    for (const id of ['default', 'prod', 'Prod.eu_1', '-a']) expect(controllerNameProblem(id)).toBeNull()
  })
})

describe('a stamp', () => {
  it('names owner, kind and release, and parses back to them', () => {
    expect(stampOf('cd/prod/edge', 'web')).toBe('cd/prod/edge:release/web')
    fc.assert(
      fc.property(controllerIds, applications, releases, (controller, application, release) => {
        const stamp = stampOf(ownerId(controller, application), release)
        expect(parseStamp(stamp)).toEqual({ owner: ownerId(controller, application), release })
        expect(ownedBy({ release, stamp }, controller)).toBe(application)
      }),
    )
  })

  it.each([
    ['that is missing', undefined],
    ['that is blank', ''],
    ['copied from another release', 'cd/prod/edge:release/api'],
    ['of another controller', 'cd/stage/edge:release/web'],
    ['of the command line', 'apply/prod:release/web'],
    ['of another kind', 'cd/prod/edge:stack/web'],
    ['in the old form', 'cd/edge:release/web'],
    ['without a kind', 'cd/prod/edge:web'],
    ['without a name', 'cd/prod/edge:release/'],
    ['with more after its name', 'cd/prod/edge:release/web/x'],
    ['with surrounding white space', ' cd/prod/edge:release/web'],
    ['with another case', 'cd/prod/edge:Release/web'],
    ['without an owner', ':release/web'],
    ['that is garbage', '\u0000\uffff:::///'],
  ])('%s leaves the release unowned', (_what, stamp) => {
    expect(ownedBy({ release: 'web', stamp }, 'prod')).toBeNull()
  })

  it('that is valid and on its own release gives an owner (negative twin)', () => {
    expect(ownedBy({ release: 'web', stamp: 'cd/prod/edge:release/web' }, 'prod')).toBe('edge')
  })

  it('gives an owner only if it is exactly the text that would be written', () => {
    fc.assert(
      fc.property(fc.string({ unit: 'grapheme' }), (text) => {
        const owner = ownedBy({ release: 'web', stamp: text }, 'prod')
        if (owner !== null) expect(text).toBe(`cd/prod/${owner}:release/web`)
      }),
    )
  })

  it('that is missing while nothing else differs is reported, not written', () => {
    expect(declaredButUnclaimed(undefined, true)).toBe(true)
    expect(declaredButUnclaimed(undefined, false)).toBe(false)
    expect(declaredButUnclaimed('cd/prod/edge:release/web', true)).toBe(false)
  })
})
