/** The cloud-init user data of an SSH box. It holds no Leasehold token and no cloud credential, because cloud APIs can read it back. */
import { labelValue } from '../../model/labels.ts'
import type { CreateRequest } from '../contract.ts'
import { guestScript, scriptFolder } from './guest-script.ts'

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
}

/** The `folder` of a machine's address. It is created on entry. */
export const workFolder = (user: string): string => (user === 'root' ? '/root/work' : `/home/${user}/work`)

export const loginNamePattern = /^[a-z_][a-z0-9_-]{0,31}$/

const service = `[Unit]
Description=Ends this machine when its Leasehold lease is over
[Service]
ExecStart=/bin/sh ${scriptFolder}/guest
StateDirectory=leasehold
Restart=always
RestartSec=5
OOMScoreAdjust=-900
[Install]
WantedBy=multi-user.target
`

/** sshd uses the first value that it reads, so this file sorts before those of the image. */
const sshdFile = '/etc/ssh/sshd_config.d/00-leasehold.conf'
const sshdSettings = 'PasswordAuthentication no\nKbdInteractiveAuthentication no\nClientAliveInterval 60\nAcceptEnv LC_LEASEHOLD\n'

/** The result depends on neither the time nor the lifetime, so every call of an attempt sends the same text. */
export const cloudInit = ({ ssh, direct, labels }: CreateRequest, { user, readTags, readId = '', selfDelete }: Guest): string => {
  if (!ssh) throw new Error('the create request has no SSH keys')
  if (!loginNamePattern.test(user)) throw new Error(`"${user}" is not a valid login name`)
  const guest = guestScript({
    grantTo: ssh.authorizedKey === null ? user : null,
    direct: direct ? { guard: direct.guard, provider: labelValue(labels['provider'] ?? '') } : null,
  })
  const files = {
    [sshdFile]: sshdSettings,
    '/etc/systemd/system/leasehold.service': service,
    [`${scriptFolder}/guest`]: guest,
    [`${scriptFolder}/read-tags`]: readTags,
    [`${scriptFolder}/read-id`]: readId,
    [`${scriptFolder}/self-delete`]: selfDelete,
  }
  const keys = ssh.authorizedKey === null ? {} : { ssh_authorized_keys: [ssh.authorizedKey] }
  const config = {
    users: [{ name: user, shell: '/bin/bash', sudo: 'ALL=(ALL) NOPASSWD:ALL', lock_passwd: true, ...keys }],
    disable_root: user !== 'root',
    ssh_deletekeys: true,
    ssh_keys: { ed25519_private: ssh.hostKey.privateKey, ed25519_public: ssh.hostKey.publicKey },
    write_files: Object.entries(files).map(([path, content]) => ({ path, content })),
    runcmd: [['systemctl', 'enable', '--now', '--no-block', 'leasehold.service']],
  }
  // JSON is YAML, and keeps every value a string.
  return `#cloud-config\n${JSON.stringify(config)}\n`
}
