/** Sweep policy in `leasehold.yml`, and the errors of a mistyped file. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { sandbox } from './run-cli.ts'

const check = (yaml, variables = {}) => {
  const box = sandbox('none')
  onTestFinished(box.remove)
  writeFileSync(join(box.root, 'repository/leasehold.yml'), yaml)
  return box.run(['admin', 'config', '--json'], { environment: { ...box.environment, ...variables } })
}
const policy = 'sweeps:\n  mode: delete\n  grace: 1h\n  providers:\n    aws: { mode: report, interval: 2h }\n    gcp: { mode: off }\n'

it.each([
  [
    {},
    {
      'docker.mode': 'delete file',
      'aws.mode': 'report file',
      'gcp.mode': 'off file',
      'aws.intervalSeconds': '7200 file',
      'aws.graceSeconds': '3600 file',
    },
  ],
  [{ LEASEHOLD_ORPHAN_CLEANUP_MODE: 'report' }, { 'docker.mode': 'report environment' }],
  [{ LEASEHOLD_ORPHAN_CLEANUP_MODE: 'delete' }, { 'aws.mode': 'report file', 'gcp.mode': 'off file' }],
  [{ LEASEHOLD_AWS_ORPHAN_SWEEP_DELETE: 'on' }, { 'aws.mode': 'delete environment' }],
])('takes the sweep policy from the file, under the variables %j', async (variables, expected) => {
  const rows = JSON.parse((await check(policy, variables)).out)
  const shown = rows.map(({ name, value, origin }) => [name.replace('sweep.', ''), `${value} ${origin.split(' ')[0]}`])
  expect(Object.fromEntries(shown)).toMatchObject(expected)
})

it.each([
  ['limitPerSwep: 3\n', /:1: unknown key "limitPerSwep"; did you mean "limitPerSweep"\?\n$/],
  ['sweeps:\n  mode: report\n  grase: 1h\n', /:3: sweeps is invalid: unknown key "grase"; did you mean "grace"/],
  ['sweeps: { mode: remove }\n', /mode must be report, approve, delete or off/],
  ['sweeps: { grace: soon }\n', /grace must be a duration/],
  ['sweeps: { providers: { awz: { mode: report } } }\n', /unknown key "awz"; did you mean "aws"/],
  [
    'backends:\n  a: { provider: simulated }\n  b: { provder: simulated }\n',
    /:3: backends has an invalid entry "b".*did you mean "provider"/,
  ],
  [
    'backends:\n  a: { provider: simulated }\n  web/b: { provider: simulated, config: { pageSize: 0 } }\n',
    /:3: backends has an invalid entry "b"/,
  ],
])('refuses %j', async (yaml, message) => expect(await check(yaml)).toMatchObject({ status: 2, err: expect.stringMatching(message) }))

it('needs the flag for a grace period of 0 in delete mode, also from the file', async () =>
  expect((await check('sweeps: { mode: delete, grace: 0 }\n')).err).toMatch(/serve would fail to start: file .*--allow-zero-grace/))
