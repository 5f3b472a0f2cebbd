/** The user data of a Mac instance. macOS has no cloud-init: it runs this as a script, and installs the key pair's public key itself. */
import { guestScript, scriptFolder, type GuestSystem } from '../cloud/guest-script.ts'
import type { Guest } from '../cloud/user-data.ts'
import type { CreateRequest } from '../contract.ts'

/** macOS has neither /proc nor `timeout`, but it includes Perl. */
export const macOS: GuestSystem = {
  readUptime: `up=$(perl -MTime::HiRes=clock_gettime,CLOCK_MONOTONIC -e 'print int clock_gettime(CLOCK_MONOTONIC)')`,
  timeout: `perl -e 'alarm shift; exec @ARGV or exit 127'`,
}

const stateFolder = '/var/db/leasehold'
const daemonFile = '/Library/LaunchDaemons/leasehold.backstop.plist'
const daemon = `<?xml version="1.0" encoding="UTF-8"?>
<plist version="1.0"><dict>
<key>Label</key><string>leasehold.backstop</string>
<key>ProgramArguments</key><array><string>/bin/sh</string><string>${scriptFolder}/guest</string></array>
<key>EnvironmentVariables</key><dict><key>STATE_DIRECTORY</key><string>${stateFolder}</string></dict>
<key>RunAtLoad</key><true/>
<key>KeepAlive</key><true/>
<key>StandardOutPath</key><string>/var/log/leasehold.log</string>
</dict></plist>`

const writeFile = (path: string, content: string): string => `cat > ${path} <<'LEASEHOLD_EOF'\n${content.trim()}\nLEASEHOLD_EOF`

export const macUserData = ({ ssh, direct, setup }: CreateRequest, { readTags, readId = '' }: Guest): string => {
  if (direct || !ssh?.authorizedKey) throw new Error('a Mac instance needs a coordinator, and cannot wait in a fleet')
  return `#!/bin/sh
set -e
umask 077
mkdir -p /etc/ssh/sshd_config.d
printf '%s' '${ssh.hostKey.privateKey}' > /etc/ssh/ssh_host_ed25519_key
printf '%s\\n' '${ssh.hostKey.publicKey}' > /etc/ssh/ssh_host_ed25519_key.pub
printf '%s\\n' 'PasswordAuthentication no' 'KbdInteractiveAuthentication no' 'AcceptEnv LC_LEASEHOLD' > /etc/ssh/sshd_config.d/00-leasehold.conf
umask 022
mkdir -p ${scriptFolder} ${stateFolder}
${writeFile(`${scriptFolder}/guest`, guestScript({ grantTo: null, direct: null }, macOS))}
${writeFile(`${scriptFolder}/read-tags`, readTags)}
${writeFile(`${scriptFolder}/read-id`, readId)}
${writeFile(`${scriptFolder}/self-delete`, 'shutdown -h now')}
${writeFile(daemonFile, daemon)}
launchctl bootstrap system ${daemonFile}
${setup ? `set +e\n${setup.program}` : ''}`
}
