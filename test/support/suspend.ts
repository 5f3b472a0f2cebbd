/** Imitates a suspend of this machine: the wall clock and the uptime move, and `performance.now()` does not. */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { onTestFinished, vi } from 'vitest'

const { readFileSync } = fs
const wall = Date.now
let sleptMs = 0

/** How long this test has slept, in ms. */
export const slept = () => sleptMs

export const suspend = (ms) => {
  sleptMs += ms
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => wall() + sleptMs)
  fs.readFileSync = (path, ...rest) => {
    const text = readFileSync(path, ...rest)
    return path === '/proc/uptime' ? `${Number.parseFloat(text) + sleptMs / 1000} 0` : text
  }
  syncBuiltinESMExports()
  onTestFinished(() => {
    sleptMs = 0
    clock.mockRestore()
    fs.readFileSync = readFileSync
    syncBuiltinESMExports()
  })
}
