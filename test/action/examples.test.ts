/** actionlint checks the inputs and outputs of a local action, so the examples are linted in a repository that contains the action. */
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { serviceOr } from '../support/services/skip.ts'
import { checkout, manifest } from './runner.ts'

const actionlint = join(checkout, '.tmp/deploy/bin/actionlint')
const read = (file) => readFileSync(join(checkout, file), 'utf8')

const lint = (workflow) => {
  const cwd = mkdtempSync(join(tmpdir(), 'lh-actionlint-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  execFileSync('git', ['init', '-q'], { cwd })
  for (const part of ['action.yml', 'action']) cpSync(join(checkout, part), join(cwd, 'leasehold', part), { recursive: true })
  mkdirSync(join(cwd, '.github/workflows'), { recursive: true })
  writeFileSync(join(cwd, '.github/workflows/example.yml'), workflow.replaceAll('OWNER/leasehold@REF', './leasehold'))
  const { status, stdout, stderr } = spawnSync(actionlint, [], { cwd, encoding: 'utf8' })
  return { status, output: stdout + stderr }
}

serviceOr(
  'actionlint',
  existsSync(actionlint),
  '.ci/run',
)('the example workflows', () => {
  it.each(globSync(['docs/examples/ci/github-*.yml', '.github/workflows/*.yml'], { cwd: checkout }))('%s passes actionlint', (file) => {
    expect(lint(read(file))).toEqual({ status: 0, output: '' })
  })

  it('fail with an input or an output that the action lacks', () => {
    const { output } = lint(read('docs/examples/ci/github-steps.yml').replace('ttl:', 'tll:').replace('outputs.id', 'outputs.ip'))
    expect(output).toMatch(/input "tll" is not defined[^]*property "ip" is not defined/)
  })
})

it('the guide lists every input and output', () => {
  const guide = read('docs/guide/ci.md')
  expect(Object.keys({ ...manifest.inputs, ...manifest.outputs }).filter((name) => !guide.includes(`\`${name}\``))).toEqual([])
})
