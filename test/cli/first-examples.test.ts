import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { cleanEnvironment, executable } from '../support/coordinator.ts'
import { directWorld } from './direct-world.ts'

it("runs the top-level help's examples in order, in a new repository on a new installation", async () => {
  const { run, elsewhere, data, root } = directWorld()
  const examples = (await run('--help')).out.match(/(?<=^ {2}\$ leasehold ).*/gm)
  expect(examples.join()).toMatch(/init --repo.*--job/)
  const script = ['git init -q', ...examples.map((example) => `"$0" ${example}`)].join('\n')
  const env = cleanEnvironment({ HOME: root, LEASEHOLD_DATA: data })
  const { stdout } = await promisify(execFile)('sh', ['-ec', script, executable], { cwd: elsewhere, env })
  expect(stdout).toContain('Deletion verified')
})
