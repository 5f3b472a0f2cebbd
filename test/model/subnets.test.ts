import { expect, it } from 'vitest'
import { freeSubnet } from '../../src/model/provision/subnets.ts'

it('hands out each part of a range once, wherever the search begins', () => {
  const used = new Set<string>()
  for (let count = 0; count < 5; count += 1) used.add(freeSubnet('192.168.16.192/26', used, 0.6))
  expect([...used]).toEqual([...[224, 240, 192, 208].map((last) => `192.168.16.${last}/28`), null])
})

it.each(['10.0.0.0/28', 'fd00::/64', ''])('does not divide "%s"', (range) => {
  expect(freeSubnet(range, new Set(), 0)).toBeNull()
})
