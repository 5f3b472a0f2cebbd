import type { Build } from './build.ts'

/** Runs a command in this process. The working directory is fixed because claim files record it. */
export const runCommand = async (build: Build, line: string, environment: Record<string, string>) => {
  let [stdout, stderr] = ['', '']
  const exit = await build.runCli(line === '' ? [] : line.split(' '), {
    out: (text) => void (stdout += text),
    err: (text) => void (stderr += text),
    environment,
    folder: '/example/project',
    home: '/example/home',
    colours: false,
    now: Date.now,
    door: () => Promise.reject(new Error('simulated machines cannot run commands')),
  })
  return { exit, stdout, stderr }
}

/** The `--json` output of a command that must succeed. */
export const jsonOf = async <T>(running: ReturnType<typeof runCommand>): Promise<T> => {
  const { exit, stdout, stderr } = await running
  if (exit !== 0) throw new Error(`exit status ${exit}: ${stderr}`)
  return JSON.parse(stdout) as T
}
