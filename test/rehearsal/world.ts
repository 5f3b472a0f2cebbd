/** A computer on which the real executable runs `backend test`. Tests run concurrently, so each passes its own context. */
import { existsSync, mkdtempSync, readdirSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { boxAt } from '../cli/boxes/box.ts'
import { patience } from '../support/until.ts'

export const slow = { timeout: 400_000 * patience }

export const newRoot = ({ onTestFinished }) => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-rehearsal-')))
  onTestFinished(() => rmSync(root, { recursive: true }))
  return root
}

export const computerAt = (root, env = {}) => {
  const box = boxAt(root, null, { ...env, LEASEHOLD_DATA: root })
  const ok = async (words) => {
    const ran = await box.cli(words)
    expect(ran.status, ran.out + ran.err).toBe(0)
    return ran.out
  }
  const folder = join(root, 'rehearsals')
  return { ...box, ok, rehearsals: () => (existsSync(folder) ? readdirSync(folder).filter((name) => !name.includes('.lock')) : []) }
}

export const checksWith = (result, out) => [...out.matchAll(new RegExp(`^${result} +(\\w+)`, 'gm'))].map(([, name]) => name)

const everything = 'create enter list lookup sweep armed moved orphan timer crash report spare collect cleanup'.split(' ')

export const expectPass = (out, skipped = []) => {
  expect([checksWith('ok', out), checksWith('skipped', out)], out).toEqual([everything.filter((name) => !skipped.includes(name)), skipped])
}

export const printedCleanup = (text) => /"leasehold (backend test \S+ --cleanup[^"]*)"/.exec(text)[1].split(' ')
