import { randomBytes } from 'node:crypto'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { makeFolder } from '../../lib/make-folder.ts'
import { errorText } from '../../lib/redact.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { type Namespaces, unsupportedHere } from './capability.ts'
import type { ProcessConfig } from './config.ts'
import { boxesFolder } from './folder.ts'
import { checkKillMode } from './systemd.ts'
import { readTable } from './table.ts'

const ok = (name: string, message: string): DoctorCheck => ({ name, level: 'ok', message, remedy: null })

const namespaceRemedy =
  'install util-linux (unshare, nsenter); for a non-root user, enable user namespaces (sysctl user.max_user_namespaces, kernel.unprivileged_userns_clone, ' +
  'kernel.apparmor_restrict_unprivileged_userns=0); in a container, grant CAP_SYS_ADMIN'

const checkNamespaces = (config: ProcessConfig, namespaces: Namespaces): DoctorCheck => {
  const name = 'process: boxes'
  if (config.mode === 'session') {
    return {
      name,
      level: 'warning',
      message: 'boxes are sessions, as configured: a process that leaves its session is reported but not killed',
      remedy: 'set mode to auto',
    }
  }
  if (namespaces.kind === 'possible' && namespaces.noProc !== undefined)
    return {
      name,
      level: 'warning',
      message: `boxes are PID namespaces but cannot have their own /proc (${namespaces.noProc}), so ps and pgrep show the host's processes`,
      remedy: 'in a container, unmask /proc (Docker: --security-opt systempaths=unconfined)',
    }
  if (namespaces.kind === 'possible')
    return ok(
      name,
      namespaces.userNamespace
        ? 'boxes are PID namespaces in an unprivileged user namespace: setuid programs (sudo, su) gain no privileges inside'
        : 'boxes are PID namespaces, created as root',
    )
  const why = `cannot create a PID namespace (${namespaces.why})`
  if (config.mode === 'namespace')
    return { name, level: 'error', message: `${why}, and mode is namespace, so no boxes can be created`, remedy: namespaceRemedy }
  return {
    name,
    level: 'warning',
    message: `${why}, so boxes are sessions: a process that leaves its session is reported but not killed`,
    remedy: namespaceRemedy,
  }
}

const checkProc = async (signal: AbortSignal): Promise<DoctorCheck> => {
  const { entries, denied, incomplete } = await readTable(signal)
  const name = 'process: /proc'
  if (incomplete !== null)
    return { name, level: 'error', message: incomplete, remedy: 'mount /proc, and make it readable by the user that runs Leasehold' }
  const unseen = denied === 0 ? '' : `; ${denied} of them cannot be inspected, so copied tags on them are not reported`
  return ok(name, `/proc shows ${entries.size} processes${unseen}`)
}

const checkFolder = async (dataFolder: string): Promise<DoctorCheck> => {
  const folder = boxesFolder(dataFolder)
  const name = 'process: folder'
  const probe = join(folder, `.doctor-${randomBytes(4).toString('hex')}`)
  try {
    makeFolder(folder, 0o700)
    await writeFile(probe, '', { flag: 'wx', mode: 0o600 })
    await rm(probe)
    return ok(name, `${folder} is writable`)
  } catch (error) {
    return {
      name,
      level: 'error',
      message: `${folder} is not writable: ${errorText(error)}`,
      remedy: 'make the directory writable by the user that runs Leasehold, or set LEASEHOLD_DATA',
    }
  }
}

export const checkHost = async (
  dataFolder: string,
  config: ProcessConfig,
  probe: () => Promise<Namespaces>,
  signal: AbortSignal,
): Promise<DoctorCheck[]> => {
  const unsupported = unsupportedHere()
  if (unsupported !== null)
    return [
      {
        name: 'process: boxes',
        level: 'error',
        message: unsupported,
        remedy: 'use a backend of another provider, or run Leasehold on Linux',
      },
    ]
  const namespaces = config.mode === 'session' ? ({ kind: 'impossible', why: 'not tried' } as const) : await probe()
  return [checkNamespaces(config, namespaces), await checkProc(signal), await checkFolder(dataFolder), ...(await checkKillMode(signal))]
}
