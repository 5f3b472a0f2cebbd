/** A real OpenSSH server on a loopback port, with throwaway keys. Each connection gets its own `sshd -i`. */
import { execFileSync, spawn } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { once } from 'node:events'
import { userInfo } from 'node:os'
import { join } from 'node:path'

const sshd = '/usr/sbin/sshd'
export const hasSshd = existsSync(sshd)

/** Returns the public key. */
export const makeSshKey = (file) => {
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', file])
  return readFileSync(`${file}.pub`, 'utf8')
}

export const startSshd = async (folder, authorizedKey) => {
  const hostKey = makeSshKey(join(folder, 'host'))
  writeFileSync(join(folder, 'authorized'), authorizedKey)
  if (userInfo().uid === 0) mkdirSync('/run/sshd', { recursive: true })
  const settings = [`AuthorizedKeysFile=${join(folder, 'authorized')}`, 'StrictModes=no', 'UsePAM=yes', 'PasswordAuthentication=no']
  const args = ['-i', '-f', '/dev/null', '-h', join(folder, 'host'), ...settings.flatMap((one) => ['-o', one])]
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    spawn(sshd, args, { stdio: [socket, socket, 'ignore'] }).once('close', () => socket.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address()
  return {
    origin: `ssh://${userInfo().username}@127.0.0.1:${port}`,
    knownHost: (key = hostKey) => `[127.0.0.1]:${port} ${key}`,
    close: () => new Promise((resolve) => server.close(resolve)),
  }
}
