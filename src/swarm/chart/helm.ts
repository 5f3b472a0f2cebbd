/** Runs `helm template` on a wrapper chart, without this process's environment, and within limits of time, memory and output. */
import { execFile, type ExecFileException } from 'node:child_process'
import { hash } from 'node:crypto'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { makeFolder } from '../../lib/make-folder.ts'
import { createCache } from './cache.ts'
import { ChartError } from './error.ts'

/** `text` is the output, or Helm's reason for rejecting the chart. */
interface HelmResult {
  ok: boolean
  text: string
}

/** @throws ChartError if Helm is missing or was stopped */
export type Helm = (files: Readonly<Record<string, string>>) => Promise<HelmResult>

export interface HelmOptions {
  /** Where the temporary folders are created. */
  folder: string
  searchPath: string | undefined
  timeoutMs?: number
}

const mebibyte = 1024 * 1024
/**
 * The data limit of 1 GiB misses memory that Go maps over its own reservations, so the address space is limited to 3 GiB as well. Linux
 * enforces both, and other systems may refuse to set them.
 */
const script = 'ulimit -d 1048576 2>/dev/null; ulimit -v 3145728 2>/dev/null; exec helm template wrapper . --values given.json'

const stopped = ({ code, killed, signal }: ExecFileException, timeoutMs: number): ChartError => {
  if (code === 127) return new ChartError('the helm program was not found', 'Install Helm 4, or build the image with HELM_IMAGE')
  if (killed) return new ChartError(`its templates ran for more than ${timeoutMs / 1000} s`, 'Look for a long loop in them')
  return new ChartError(
    `helm ended with ${signal ?? `status ${code}`}`,
    'Check that "helm version" works, and that the templates need less than 1 GiB of memory',
  )
}

const run = (cwd: string, { searchPath, timeoutMs = 10_000 }: HelmOptions): Promise<HelmResult> =>
  new Promise((resolve, reject) => {
    const env = { PATH: searchPath, HOME: '/nonexistent', KUBECONFIG: '/dev/null', TZ: 'UTC', GOMAXPROCS: '2' }
    const options = { cwd, env, timeout: timeoutMs, killSignal: 'SIGKILL', maxBuffer: 8 * mebibyte } as const
    execFile('/bin/sh', ['-c', script], options, (error, stdout, stderr) => {
      if (error === null) resolve({ ok: true, text: stdout })
      else if (error.code === 1) resolve({ ok: false, text: stderr })
      else if (error.code === 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER') resolve({ ok: false, text: "Helm's output is larger than 8 MiB" })
      else reject(stopped(error, timeoutMs))
    })
  })

/** Templates always give the same result for the same input, so each input starts Helm once, even if Helm rejects it. */
export const createHelm = (options: HelmOptions): Helm => {
  const results = createCache<HelmResult>(32 * mebibyte)
  return async (files) => {
    const key = hash('sha256', JSON.stringify(files))
    const known = results.get(key)
    if (known !== undefined) return known
    makeFolder(options.folder)
    const folder = await mkdtemp(join(options.folder, 'leasehold-chart-'))
    try {
      await mkdir(join(folder, 'templates'))
      for (const [path, text] of Object.entries(files)) await writeFile(join(folder, path), text)
      const result = await run(folder, options)
      results.set(key, result, key.length + result.text.length)
      return result
    } finally {
      await rm(folder, { recursive: true, force: true })
    }
  }
}
