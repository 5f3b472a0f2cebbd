/**
 * Stands in for Daytona's SSH gateway: a real sshd whose only users are the fake's current tokens. Each connection gets its own
 * /etc/passwd in a private mount namespace, which needs root. Commands run as nobody.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { removeFolder } from '../remove-folder.ts'
import { serviceOr } from '../services/skip.ts'
import { hasSshd, makeSshKey } from '../services/sshd.ts'

export const withGateway = serviceOr('sshd and root', hasSshd && process.getuid() === 0, 'apt-get install openssh-server, and run as root')

/** As in Daytona's last public source: no end of input, no stderr, no exit status, no terminal and no process group for the command. */
const relay = `mkfifo input.$$
exec 3<&0 4<> input.$$ 2> /dev/null
rm input.$$
cat <&3 > /dev/fd/4 &
/bin/sh -c "$SSH_ORIGINAL_COMMAND" < /dev/fd/4 3<&- 4>&-
kill $!
exit 127
`
const nobody = 65_534

export const startGateway = async (daytona) => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-daytona-gateway-')))
  const home = join(root, 'home')
  chmodSync(root, 0o755)
  for (const folder of [home, '/run/sshd']) mkdirSync(folder, { recursive: true })
  chownSync(home, nobody, nobody)
  writeFileSync(join(root, 'relay'), relay)
  const hostKey = makeSshKey(join(root, 'host'))
  const settings = [
    'PermitEmptyPasswords=yes',
    'PermitRootLogin=no',
    'PermitTTY=no',
    'DisableForwarding=yes',
    `ForceCommand=. ${root}/relay`,
  ]
  const sshd = ['/usr/sbin/sshd', '-i', '-f', '/dev/null', '-h', join(root, 'host'), ...settings.flatMap((one) => ['-o', one])]
  let connections = 0
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    const passwd = join(root, `passwd.${connections++}`)
    const users = [...daytona.tokens.values()].map((token) => `${token}::${nobody}:${nobody}::${home}:/bin/sh\n`)
    writeFileSync(passwd, `${readFileSync('/etc/passwd', 'utf8')}${users.join('')}`)
    const words = ['--mount', 'sh', '-c', 'mount --bind "$0" /etc/passwd && exec "$@"', passwd, ...sshd, '-o', 'AllowUsers=t*']
    spawn('unshare', words, { stdio: [socket, socket, 'ignore'] }).once('close', () => socket.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  daytona.gateway = { port: server.address().port, hostKeys: [hostKey] }
  return {
    folder: join(home, 'work'),
    async stop() {
      await new Promise((resolve) => server.close(resolve))
      removeFolder(root)
    },
  }
}
