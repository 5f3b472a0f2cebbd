import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { openOperator } from '../support/operator.ts'
import { runHere } from '../support/run-here.ts'

it('installs a skill whose commands work and leave no box', async () => {
  const operator = openOperator()
  onTestFinished(() => operator.dispose())
  const folder = join(operator.data, 'repository')
  mkdirSync(folder)
  const shell = (script) => execFileSync('sh', ['-ec', script], { cwd: folder, encoding: 'utf8' })
  const cli = (...words) => runHere(operator.data, folder, words)
  shell('git init -q')
  writeFileSync(join(folder, '.leasehold.yml'), 'jobs: {test: touch tested}')
  const { skills } = JSON.parse((await cli('init', '--skill', '--json')).out)
  const text = readFileSync(skills[0], 'utf8')
  let printed = ''
  for (const line of [...text.matchAll(/```sh\n(.*?)\n```/gs)].flatMap(([, block]) => block.split('\n'))) {
    // The user has agreed to the job.
    const words = shell(`printf '%s\\n' ${line.replace('--job', '--trust --job')}`)
      .trim()
      .split('\n')
    const { status, out, err } = words[0] === 'leasehold' ? await cli(...words.slice(1)) : { status: 0, out: shell(line) }
    expect(status, `${line}: ${err}`).toBe(0)
    printed += out
  }
  expect([printed, shell('cat tested input/step-copy.txt')]).toEqual([expect.stringContaining('building\n'), 'first\n'])
  // `unshare` runs outside the box, and exits just after it.
  await expect.poll(operator.standing).toEqual([])
  expect((await cli('init', '--skill')).status).toBe(0)
  appendFileSync(skills[1], 'My own rule.\n')
  expect([(await cli('init', '--skill')).status, readFileSync(skills[1], 'utf8')]).toEqual([2, `${text}My own rule.\n`])
})
