import { expect, it } from 'vitest'
import { serviceOf } from '../../../src/providers/process/systemd.ts'

it.each([
  ['0::/system.slice/leasehold.service\n', { unit: 'leasehold.service', user: false }],
  ['1:name=systemd:/system.slice/a.service/payload\n0::/\n', { unit: 'a.service', user: false }],
  ['0::/user.slice/user-1000.slice/user@1000.service/app.slice/a.service\n', { unit: 'a.service', user: true }],
  ['0::/user.slice/user-1000.slice/user@1000.service/app.slice/terminal.scope\n', null],
  ['0::/\n', null],
])('finds the service of the control group %j', (text, expected) => expect(serviceOf(text)).toEqual(expected))
