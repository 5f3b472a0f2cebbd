/** The cloud-init user data of an SSH box. It holds no Leasehold token and no cloud credential, because cloud APIs can read it back. */
import { gzipSync } from 'node:zlib'
import { labelValue } from '../../model/labels/index.ts'
import type { CreateRequest } from '../contract.ts'
import { guestScript, scriptFolder, timedGuardScript } from './guest-script.ts'

/** The scripts are POSIX sh, run as root with `-e` and a time limit. */
export interface Guest {
  /** The login name. The account is created if the image lacks it. */
  user: string
  /** Prints the machine's own tags as `key=value` lines. It must fail if any tag cannot be read. */
  readTags: string
  /** Prints the id that was passed to `machineTags`. */
  readId?: string
  /** Deletes the machine. It is run again at each poll until it succeeds. */
  selfDelete: string
  /** The cloud itself ends the machine at its backstop. The guard then runs from a timer, and only a fleet's box has the service. */
  hasOwnBackstop?: true
  /** Publishes the status of a timed guard, which is its argument. */
  report?: string
  /** Text to append to configuration files of the image, by path. */
  append?: Record<string, string>
}

/** The `folder` of a machine's address. It is created on entry. */
export const workFolder = (user: string): string => (user === 'root' ? '/root/work' : `/home/${user}/work`)

export const loginNamePattern = /^[a-z_][a-z0-9_-]{0,31}$/

/** The runtime folder is in memory, and must outlast each run of the guard. */
const folders = 'StateDirectory=leasehold\nRuntimeDirectory=leasehold\nRuntimeDirectoryPreserve=yes'

const service = `[Unit]
Description=Ends this machine when its Leasehold lease is over
[Service]
ExecStart=/bin/sh ${scriptFolder}/guest
${folders}
Restart=always
RestartSec=5
OOMScoreAdjust=-900
[Install]
WantedBy=multi-user.target
`

const guardService = `[Unit]
Description=Deletes this machine if its Leasehold lease has expired
Wants=network-online.target
After=network-online.target
[Service]
Type=oneshot
ExecStart=/bin/sh ${scriptFolder}/guest
${folders}
TimeoutStartSec=240
OOMScoreAdjust=-900
`

const guardTimer = `[Unit]
Description=Runs the Leasehold guard every 2 minutes
[Timer]
OnActiveSec=0
OnUnitActiveSec=2min
AccuracySec=1s
RandomizedDelaySec=30s
[Install]
WantedBy=timers.target
`

/** The files that run on the machine, and the unit to start; null if it needs none. */
const agentOf = ({ ssh, direct, labels }: CreateRequest, guest: Guest): { unit: string; files: Record<string, string> } | null => {
  const grantTo = ssh?.authorizedKey === null ? guest.user : null
  const guard = direct ? { guard: direct.guard, provider: labelValue(labels['provider'] ?? '') } : null
  const scripts = (main: string): Record<string, string> => ({
    [`${scriptFolder}/guest`]: main,
    [`${scriptFolder}/read-tags`]: guest.readTags,
    [`${scriptFolder}/read-id`]: guest.readId ?? '',
    [`${scriptFolder}/self-delete`]: guest.selfDelete,
  })
  if (guest.hasOwnBackstop && guard) {
    const files = {
      '/etc/systemd/system/leasehold-guard.service': guardService,
      '/etc/systemd/system/leasehold-guard.timer': guardTimer,
      [`${scriptFolder}/report`]: guest.report ?? '',
      ...scripts(timedGuardScript(guard.guard, guard.provider)),
    }
    return { unit: 'leasehold-guard.timer', files }
  }
  if (guest.hasOwnBackstop && grantTo === null) return null
  const files = { '/etc/systemd/system/leasehold.service': service, ...scripts(guestScript({ grantTo, direct: guard })) }
  return { unit: 'leasehold.service', files }
}

/** sshd uses the first value that it reads, so this file sorts before those of the image. */
const sshdFile = '/etc/ssh/sshd_config.d/00-leasehold.conf'
const sshdSettings = 'PasswordAuthentication no\nKbdInteractiveAuthentication no\nClientAliveInterval 60\nAcceptEnv LC_LEASEHOLD\n'

/** A background upgrade would hold apt's lock, and restart services during a job. */
const aptFile = '/etc/apt/apt.conf.d/99leasehold'
const aptSettings = 'APT::Periodic::Enable "0";\nDPkg::Lock::Timeout "300";\n'

/** The result depends on neither the time nor the lifetime, so every call of an attempt sends the same text. */
export const cloudInit = (request: CreateRequest, guest: Guest | Pick<Guest, 'user'>): string => {
  const [{ ssh, setup }, { user }] = [request, guest]
  if (!ssh) throw new Error('the create request has no SSH keys')
  if (!loginNamePattern.test(user)) throw new Error(`"${user}" is not a valid login name`)
  const agent = 'readTags' in guest ? agentOf(request, guest) : null
  const setupFile = `${scriptFolder}/setup`
  const files = { [sshdFile]: sshdSettings, ...agent?.files, ...(setup ? { [setupFile]: setup.program } : {}) }
  // The guard and a setup script fit into EC2's 16 kB only if they are compressed.
  const encoded = (content: string): object => (setup ? { encoding: 'gz+b64', content: gzipSync(content).toString('base64') } : { content })
  const runcmd = [
    ...(agent ? [['systemctl', 'enable', '--now', '--no-block', agent.unit]] : []),
    ...(setup ? [['/bin/sh', setupFile]] : []),
  ]
  const keys = ssh.authorizedKey === null ? {} : { ssh_authorized_keys: [ssh.authorizedKey] }
  const config = {
    users: [{ name: user, shell: '/bin/bash', sudo: 'ALL=(ALL) NOPASSWD:ALL', lock_passwd: true, ...keys }],
    disable_root: user !== 'root',
    ssh_deletekeys: true,
    ssh_keys: { ed25519_private: ssh.hostKey.privateKey, ed25519_public: ssh.hostKey.publicKey },
    write_files: [
      ...Object.entries(files).map(([path, content]) => ({ path, ...encoded(content) })),
      { path: aptFile, content: aptSettings },
      ...Object.entries(('append' in guest && guest.append) || {}).map(([path, content]) => ({ path, content, append: true })),
    ],
    ...(runcmd.length > 0 ? { runcmd } : {}),
  }
  // JSON is YAML, and keeps every value a string.
  return `#cloud-config\n${JSON.stringify(config)}\n`
}
