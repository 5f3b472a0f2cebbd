import { expect, it } from 'vitest'
import { machineRefusal, normaliseMachine } from '../../src/model/provision/machine.ts'

const refusal = (workdir, choices = { workdir: true }) =>
  machineRefusal(normaliseMachine({ workdir }), { name: 'b', locations: [], choices }, true)?.message

it.each(['/app', '/app/', '/usr/src/app', '/var/www/html', '/home/node/my app', '/library'])('allows the workdir %s', (path) => {
  expect(refusal(path)).toBeUndefined()
  expect(refusal(path, {})).toContain('has no workdir option')
})

it.each(['/', '/usr/', '/usr/local/bin', '/etc/app', '/tmp', '/.leasehold-guard/a'])('refuses the system folder %s', (path) => {
  expect(refusal(path)).toContain('system folder')
})

it.each(['', 'app', '//etc', '/app/../etc', '/a:b', '/a\nb'])('refuses the malformed workdir %j', (path) => {
  expect(refusal(path)).toContain('absolute path')
})
