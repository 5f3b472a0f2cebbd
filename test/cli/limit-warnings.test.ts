/** A limit that cannot take effect is reported when it is made, at the next start and by `doctor`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { freePort, killCoordinators, startCoordinator } from '../support/coordinator.ts'
import { sandbox } from './run-cli.ts'

const declared = `
projects:
  web: { monthlyCap: 500, currency: USD }
  bare:
backends:
  web/sim: { provider: simulated, config: { currency: USD, prices: { default: 1 } } }
fleets:
  web/warm: { size: 0 }
`

it('reports each of them', async () => {
  const box = sandbox('none')
  onTestFinished(async () => {
    await killCoordinators()
    box.remove()
  })
  const file = join(box.root, 'config.yml')
  writeFileSync(file, declared)
  const options = { data: box.root, port: await freePort(), env: { LEASEHOLD_CONFIG: file } }
  const run = (line, more = {}) => box.run(line.split(' '), { environment: { LEASEHOLD_DATA: box.root, ...more } })
  const warningsOf = async (line) => (await run(line)).err.match(/warning: .*/g)?.join('\n') ?? ''
  const limits = async (more) =>
    JSON.parse((await run('doctor --json', more)).out).flatMap(({ name, message }) => (name === 'limits' ? message : []))
  const matching = (...patterns) => patterns.map((pattern) => expect.stringMatching(pattern))

  const first = await startCoordinator(options)
  expect(first.log()).toMatch(/bare.* has no backend.*backend add/)
  expect((await run('warmup --project bare')).err).toContain('leasehold backend add NAME --project bare')
  expect(await warningsOf('backend add sim --project bare --provider simulated')).toBe('')
  expect(await limits()).toEqual([])

  expect(await warningsOf('admin token create ben --project web')).toBe('')
  expect(await warningsOf('admin token create boss --role admin')).toBe('')
  expect(await warningsOf('admin token create cleo')).toBe('')
  expect(await warningsOf('admin token create ana --project *')).toMatch(
    /"ana" covers all projects, and can avoid the monthly cap of "web"/,
  )
  expect(await warningsOf('backend add free --project web --provider simulated')).toMatch(/"free", which has no prices/)
  expect(await warningsOf('backend update sim --project web --set pageSize=5')).toMatch(/"sim" is declared/)
  expect(await warningsOf('fleet scale warm 0 --project web')).toMatch(/"warm" is declared/)
  const all = [
    /monthlyCap is 10 EUR, but declared as 500 USD/,
    /"free", which has no prices/,
    /"sim", which is priced in USD/,
    /token "ana"/,
  ]
  expect((await warningsOf('admin project update web --monthly-cap 10 --currency EUR')).split('\n')).toEqual(matching(...all))
  expect(await limits()).toEqual(matching(...all))

  await first.stop()
  writeFileSync(file, `${declared}localBackend: false\nmaxLeasesPerOwner: 2\nmaxLeasesPerProject: 1`)
  const log = (await startCoordinator(options)).log()
  for (const line of [
    /10 EUR.*applied the declared value/,
    /declared pageSize/,
    /which has no prices/,
    /ana.* covers all/,
    /never reached/,
  ])
    expect(log).toMatch(line)
  writeFileSync(file, declared.replace('500', '50'))
  expect(await limits({ LEASEHOLD_CONFIG: file })).toEqual(
    matching(/never reached/, /"local" still exists/, /no prices/, /token "ana"/, /monthlyCap is 500 USD, but declared as 50 USD/),
  )

  expect(await warningsOf('fleet create spare --size 0 --project bare')).toBe('')
  expect(await warningsOf('fleet delete spare --project bare')).toBe('')
  expect(await warningsOf('backend remove sim --project bare')).toBe('')
  expect(await warningsOf('fleet delete warm --project web')).toMatch(/"warm" is declared.*next start/)
  expect(await warningsOf('backend remove sim --project web')).toMatch(/"sim" is declared.*next start/)
})
