import { describe, expect, it } from 'vitest'
import { refusedVariables, unknownVariables } from '../../src/model/settings/environment.ts'
import { environmentOf, settingNames } from '../../src/model/settings/config.ts'
import { otherToolWarnings } from '../../src/model/settings/other-tools.ts'
import { sweepSettings, sweepVariables } from '../../src/model/settings/sweep.ts'

const unknown = (environment: Record<string, string>) => unknownVariables(environment, ['process', 'my-cloud'])

describe('an unknown environment variable', () => {
  it.each([
    ['LEASEHOLD_ORPHAN_CLEANUP_MDOE', 'LEASEHOLD_ORPHAN_CLEANUP_MODE', true],
    ['LEASEHOLD_ORPHAN_CLEAN_UP_MODE', 'LEASEHOLD_ORPHAN_CLEANUP_MODE', true],
    ['LEASEHOLD_PROCES_ORPHAN_SWEEP_DELETE', 'LEASEHOLD_PROCESS_ORPHAN_SWEEP_DELETE', true],
    ['LEASEHOLD_MY_CLOUD_ORPHAN_SWEEP_DELET', 'LEASEHOLD_MY_CLOUD_ORPHAN_SWEEP_DELETE', true],
    ['LEASEHOLD_LIMIT_PER_SWEPT', 'LEASEHOLD_LIMIT_PER_SWEEP', true],
    ['LEASEHOLD_FOR_EYES', 'LEASEHOLD_FOUR_EYES', true],
    ['LEASEHOLD_LIMTI_PER_DAY', 'LEASEHOLD_LIMIT_PER_DAY', true],
    ['LEASEHOLD_FREEZE', null, true],
    ['LEASEHOLD_ORPHAN_CLEANUP_GRACE', 'LEASEHOLD_ORPHAN_CLEANUP_GRACE_SECONDS', true],
    ['LEASEHOLD_MODE', null, true],
    ['LEASEHOLD_DRY_RUN', null, true],
    ['LEASEHOLD_MAX_DELETES', null, true],
    ['LEASEHOLD_TOKENS', 'LEASEHOLD_TOKEN', false],
    ['LEASEHOLD_MAX_LEASES_PER_PROJETC', 'LEASEHOLD_MAX_LEASES_PER_PROJECT', false],
    ['LEASEHOLD_SOMETHING_ELSE_ALTOGETHER', null, false],
  ])('%s is reported with the nearest known name, and prevents startup if it resembles a deletion setting', (name, nearest, safety) => {
    const told = unknown({ [name]: 'secret' })
    expect(told).toEqual([{ name, nearest, safety }])
    const refused = refusedVariables(told)
    if (safety) expect(refused).toContain(name)
    else expect(refused).toBeNull()
  })

  it('does not prevent startup if it is for a provider that is not installed', () => {
    expect(unknown({ LEASEHOLD_DIGITALOCEAN_ORPHAN_SWEEP_GRACE_SECONDS: '60' }).map((one) => one.safety)).toEqual([false])
  })

  it.each([
    'LEASEHOLD_SWEEPER_SERVICE_HOST',
    'LEASEHOLD_SWEEPER_SERVICE_PORT',
    'LEASEHOLD_SWEEPER_SERVICE_PORT_HTTP',
    'LEASEHOLD_SWEEPER_PORT',
    'LEASEHOLD_SWEEPER_PORT_80_TCP',
    'LEASEHOLD_SWEEPER_PORT_80_TCP_ADDR',
  ])('%s, which Kubernetes sets for a service of that name, does not prevent startup', (name) => {
    expect(refusedVariables(unknown({ [name]: 'x' }))).toBeNull()
    // Negative twin: without the service suffix, it resembles a deletion setting.
    expect(refusedVariables(unknown({ LEASEHOLD_SWEEPER: 'x' }))).toContain('LEASEHOLD_SWEEPER')
  })

  it('is refused in two complete sentences, with or without a similar name', () => {
    expect(refusedVariables(unknown({ LEASEHOLD_FOR_EYES: 'x' }))).toMatch(/LEASEHOLD_FOUR_EYES\? [A-Z]/)
    expect(refusedVariables(unknown({ LEASEHOLD_FREEZE: 'x' }))).toMatch(/LEASEHOLD_FREEZE\. [A-Z]/)
  })

  it('excludes variables that are known, empty, set in a box, used by tests, or without the prefix', () => {
    const read = [...settingNames.map(environmentOf), ...sweepVariables(['process', 'my-cloud']).map((one) => one.name)]
    const environment = Object.fromEntries(read.map((name) => [name, 'x']))
    expect(
      unknown({ ...environment, LEASEHOLD_NOTHING: '', LEASEHOLD_REF: 'a', LEASEHOLD_TEST_POSTGRES_URL: 'x', PATH: '/', leasehold_x: 'y' }),
    ).toEqual([])
  })

  it('the registry lists exactly the variables that sweeps read and validate', () => {
    for (const { name } of sweepVariables(['my-cloud'])) {
      const result = sweepSettings({ [name]: 'nonsense' }, { name: 'my-cloud' }, false)
      expect(result.ok ? name : result.problem, name).toContain(`environment ${name}: must be`)
    }
  })
})

describe('a cleanup variable of dstack or crabbox', () => {
  it.each([
    ['DSTACK_SERVER_ORPHAN_CLEANUP_MODE', "dstack and is ignored; Leasehold's variable is LEASEHOLD_ORPHAN_CLEANUP_MODE"],
    ['CRABBOX_AWS_ORPHAN_SWEEP_DELETE', "crabbox and is ignored; Leasehold's variable is LEASEHOLD_AWS_ORPHAN_SWEEP_DELETE"],
    ['CRABBOX_AWS_MAC_HOST_SWEEP_RELEASE', "crabbox and is ignored; Leasehold's variable is LEASEHOLD_AWS_MAC_HOST_SWEEP_RELEASE"],
    ['CRABBOX_AWS_ORPHAN_SWEEP_SOON', `crabbox and is ignored; "leasehold admin config" lists Leasehold's sweep settings`],
  ])('%s gets a warning', (name, text) => {
    expect(otherToolWarnings({ [name]: '1' }, ['aws'])).toEqual([`${name} belongs to ${text}`])
  })

  it('gets none if it is empty, and neither do their other variables', () => {
    expect(otherToolWarnings({ CRABBOX_AWS_ORPHAN_SWEEP_DELETE: '', CRABBOX_COORDINATOR: 'x', DSTACK_TOKEN: 'y' }, ['aws'])).toEqual([])
  })
})
