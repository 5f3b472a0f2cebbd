/** Which refusals concern only one type, zone or region. The messages are shortened. */
import { expect, it } from 'vitest'
import { awsError } from '../../../src/providers/aws/errors.ts'
import { armError } from '../../../src/providers/azure/errors.ts'
import { bootFailure, rejection, wasRefused } from '../../../src/providers/cloud/errors.ts'
import { daytonaError } from '../../../src/providers/daytona/errors.ts'
import { gcpError } from '../../../src/providers/gcp/errors.ts'
import { ensure } from '../../../src/providers/hetzner/client.ts'
import { hetznerError } from '../../../src/providers/hetzner/errors.ts'

const errors = {
  aws: (status, name, text) => awsError(Object.assign(new Error(text), { name, $metadata: { httpStatusCode: status } }), 'create', 'here'),
  azure: (status, code, message) => armError(status, { code, message }, 'create'),
  gcp: (status, code, text) => gcpError(status, code, text, 'create', null),
  hetzner: (status, code, message) => hetznerError(status, { code, message }, 'create'),
  daytona: (status, _code, text) => daytonaError(status, text, 'create', null),
}

it.each([
  ['aws', 400, 'InvalidParameterCombination', "ENA is required for the 'm5.large' instance type", true],
  ['aws', 400, 'InvalidInput', "No default subnet for availability zone: 'us-east-1e'", true],
  ['aws', 400, 'PendingVerification', 'this region is being validated', true],
  ['aws', 400, 'InvalidParameterCombination', 'The specified instance type is not eligible for Free Tier.', true],
  ['aws', 400, 'InvalidParameterCombination', 'The specified image is not eligible for Free Tier.', false],
  ['aws', 400, 'InvalidParameterValue', 'Invalid IAM Instance Profile name', false],
  ['aws', 400, 'TagPolicyViolation', "The tag policy does not allow this value for the key 'Instance Type'", false],
  ['azure', 400, 'BadRequest', "The selected VM size cannot boot Hypervisor Generation '1'", true],
  ['azure', 0, 'NotSupported', 'Ephemeral OS disk is not supported for VM size Standard_D2s_v5', true],
  ['azure', 400, 'LocationNotSupportAvailabilityZones', 'westus', true],
  ['azure', 403, 'RequestDisallowedByPolicy', 'Allowed locations', true],
  ['azure', 403, 'RequestDisallowedByPolicy', 'Require a tag on resources', false],
  ['gcp', 400, 'badRequest', 'pd-balanced disk type cannot be used by n4-standard-2 machine type', true],
  ['gcp', 412, 'conditionNotMet', 'violates constraint constraints/gcp.resourceLocations', true],
  ['gcp', 403, 'forbidden', "Permission denied on 'locations/me-central2-a'", true],
  ['gcp', 400, 'IP_SPACE_EXHAUSTED', 'exhausted', true],
  ['gcp', 412, 'conditionNotMet', 'constraints/compute.requireOsLogin violated', false],
  ['hetzner', 422, 'invalid_input', 'image disk is bigger than server type disk', true],
  ['hetzner', 422, 'invalid_server_type', 'deprecated', true],
  ['hetzner', 422, 'invalid_input', 'unknown location', true],
  ['hetzner', 422, 'invalid_input', 'image not found', false],
  ['daytona', 404, '', 'Region not found', true],
  ['daytona', 400, '', 'Snapshot large is pulling', true],
  ['daytona', 403, '', 'Forbidden resource', false],
])('%s %i %s "%s": tries elsewhere: %s', (cloud, status, code, text, elsewhere) => {
  const error = errors[cloud](status, code, text)
  expect([rejection(error).tryElsewhere === true, bootFailure(error).retry]).toEqual([elsewhere, elsewhere ? 'elsewhere' : 'never'])
})

it('finds the server of an earlier request before it accepts that Hetzner refuses a location', async () => {
  const refusal = errors.hetzner(422, 'invalid_input', 'unknown location')
  const create = (servers) => {
    const listing = { servers, meta: { pagination: { next_page: null } } }
    const send = ({ method }) => (method === 'POST' ? Promise.reject(refusal) : Promise.resolve(listing))
    return ensure({ send }, 'servers', { name: 'box' }, {})
  }
  expect(await create([{ id: 1, name: 'box' }])).toEqual({ item: { id: 1, name: 'box' } })
  await expect(create([])).rejects.toBe(refusal)
})

it.each(Object.keys(errors))('takes no server error of %s for a refusal, whatever it mentions', (cloud) => {
  expect(wasRefused(errors[cloud](500, 'InternalError', 'instance type, VM size, machine type, location'))).toBe(false)
})
