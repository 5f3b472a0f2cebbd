/** Harmless commands that show whether a pod accepts exec, and whether it ran out of memory. */
import { existsSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { makeFolder } from '../../lib/make-folder.ts'
import { errorText } from '../../lib/redact.ts'
import { collect, shellWords } from '../../lib/remote/marks.ts'
import type { LoginProblem, TransportOptions } from '../../lib/remote/transport.ts'
import { isFailure } from '../cloud/errors.ts'
import type { Exec, ExecAccess } from '../cloud/exec.ts'
import { connectToPod } from './connect.ts'
import { stateFolder } from './pod.ts'

const answerMs = 15_000
const advice = "Check that the API server can reach the node's kubelet, and that the kubelet's certificate is approved"

/** A pod can be Running before its new node accepts exec. After the first success, a note on this machine saves the extra exec. */
export const logIn = async (access: ExecAccess, { privateFolder }: TransportOptions, signal: AbortSignal): Promise<LoginProblem | null> => {
  const note = privateFolder === undefined ? null : join(privateFolder, 'exec-succeeded')
  if (note !== null && existsSync(note)) return null
  const exec = await connectToPod(access)
  try {
    const { status, errors } = await collect(
      await exec(shellWords(':'), false),
      '',
      AbortSignal.any([signal, AbortSignal.timeout(answerMs)]),
    )
    if (status === null) return { why: errors.trim() || 'the node did not answer', retry: true, advice }
  } catch (error) {
    return { why: errorText(error), retry: isFailure(error, 'failed'), advice }
  }
  if (note === null) return null
  makeFolder(dirname(note), 0o700)
  writeFileSync(note, '')
  return null
}

/** Prints the memory limit if the kernel has killed a process for it since the last call. It reads either version of control groups. */
const memoryScript = `cd /sys/fs/cgroup || exit
kills=$(cat memory.events memory/memory.oom_control | grep '^oom_kill [1-9]') || exit
[ "$kills" != "$(cat ${stateFolder}/oom-kills)" ] || exit
echo "$kills" > ${stateFolder}/oom-kills
cat memory.max memory/memory.limit_in_bytes`

/** Where the kernel kills only the command, the pod's status shows nothing. */
export const explainKill = async (exec: Exec): Promise<string | null> => {
  const { output } = await collect(await exec(shellWords(memoryScript), false), '', AbortSignal.timeout(answerMs))
  const limit = Math.round(Number(output) / 2 ** 20)
  return limit > 0 ? `the command was killed because its pod ran out of memory, with a limit of ${limit}Mi; choose a larger --type` : null
}
