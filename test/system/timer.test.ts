/** The timer of `init --timer` and the shipped backup unit, under a real systemd. */
import { existsSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { guestSuite, startGuest } from '../support/guest/index.ts'
import { startHetzner, token } from '../support/hetzner/server.ts'
import { until } from '../support/until.ts'

const root = resolve(import.meta.dirname, '../..')
const slow = { timeout: 400_000 }

/** Runs a script as root in a new guest. @returns a function that reads the files that it has left in `/out` */
const inGuest = async (script, files = {}, ports = []) => {
  const trial = `exec > /log 2>&1; set -ex; trap 'journalctl -n 25 || true; touch /done' EXIT; mkdir -m 777 /out
    ln -s /opt/leasehold/bin/leasehold /opt/leasehold/node_modules/.bin/node /usr/local/bin/\n${script}\ntouch /out/finished`
  const written = Object.entries({ ...files, '/trial': trial }).map(([path, content]) => ({ path, content }))
  const userData = `#cloud-config\n${JSON.stringify({ runcmd: [['systemd-run', '--no-block', 'sh', '/trial']], write_files: written })}`
  const guest = await startGuest(userData, { binds: [`${root}:/opt/leasehold`, '/usr/bin/git'], ports })
  onTestFinished(() => guest.stop())
  await guest.booted()
  await until(() => existsSync(guest.inGuest('done')), 'the script in the guest has finished', 150_000)
  expect(existsSync(guest.inGuest('out/finished')), readFileSync(guest.inGuest('log'), 'utf8')).toBe(true)
  return (name) => readFileSync(guest.inGuest(`out/${name}`), 'utf8')
}

guestSuite('under systemd', () => {
  it('the timer deletes only the expired server while its user is logged out, and fails with a wrong token', slow, async () => {
    const cloud = await startHetzner()
    onTestFinished(() => cloud.stop())
    const { endpoint } = cloud.settings
    const setUp = `set -ex; cd; export LEASEHOLD_DATA="$HOME/"'a $b %c "d"'
      echo ${token} > token
      leasehold backend add hetzner --provider hetzner --set endpoint=${endpoint} --set tokenFile=$HOME/token
      # No machine is behind a fake server, so this stands in for its login.
      mkdir bin; printf '#!/bin/sh\\nfor last; do :; done; exec sh -c "$last"\\n' > bin/ssh; chmod +x bin/ssh
      for flags in expired 'kept --keep' held; do PATH=$HOME/bin:$PATH leasehold warmup --provider hetzner --slug $flags; done
      leasehold hold add held --reason evidence
      (git init -q tree; cd tree; leasehold warmup --provider process --reuse . --slug tree --idle 10s)
      leasehold init --timer --json > /out/init.json
      node -e 'new (require("node:sqlite").DatabaseSync)(process.argv[1]).exec("update clock set offset_ms = offset_ms + 3 * 3600000")' \\
        "$LEASEHOLD_DATA/direct/leasehold.db"
      until leasehold explain tree | grep -q 'has stopped'; do sleep 1; done
      printed() { node -p "require('/out/init.json').$1.join('\\\\n')"; }
      finished() { until [ -n "$(systemctl --user show -P ExecMainExitTimestamp $unit)" ]; do sleep 0.5; done; }
      printed enable | sh -ex
      unit=$(basename "$(printed files | head -n 1)")
      finished
      systemctl --user show -P Result $unit > /out/first
      loginctl list-sessions --no-legend > /out/sessions
      leasehold list --all --json > /out/leases.json
      echo wrong > token
      systemctl --user start $unit || true
      systemctl --user show -P Result $unit > /out/second
      printed remove | sh -ex
      find .config/systemd "$LEASEHOLD_DATA" -name 'leasehold-cleanup*' > /out/left
      echo ${token} > token
      leasehold cleanup --provider process --dry-run --yes > /out/plain`
    const script = `useradd --create-home --uid 1500 ann
      systemctl start systemd-logind
      # Without polkit, only root may do this.
      loginctl enable-linger ann
      until systemctl is-active user@1500; do sleep 0.5; done
      mkdir /shim; printf '#!/bin/sh\\n[ $1 = enable-linger ] || exec /bin/loginctl "$@"\\n' > /shim/loginctl; chmod +x /shim/loginctl
      setpriv --reuid ann --regid ann --clear-groups env -i HOME=/home/ann PATH=/shim:$PATH XDG_RUNTIME_DIR=/run/user/1500 sh /set-up`
    // The guest has no pam_systemd, which would set this variable.
    const dropIn = { '/etc/systemd/system/user@.service.d/test.conf': '[Service]\nEnvironment=XDG_RUNTIME_DIR=/run/user/%i\n' }
    const read = await inGuest(script, { '/set-up': setUp, ...dropIn }, [Number(new URL(endpoint).port)])

    expect(JSON.parse(read('init.json')).problems).toEqual([])
    expect(['sessions', 'first', 'second', 'left'].map(read)).toEqual(['', 'success\n', 'exit-code\n', ''])
    const isGone = Object.fromEntries(JSON.parse(read('leases.json')).map(({ slug, cleanup }) => [slug, cleanup.state === 'gone']))
    expect(isGone).toEqual({ expired: true, kept: false, held: false, tree: false })
    expect([cloud.fake.created, cloud.fake.left()[0]]).toEqual([3, 2])
    expect(read('plain')).toMatch(/^delete .*name=tree/)
  })

  it('the backup unit keeps the last 14 backups, and deletes none after a failure', slow, async () => {
    const read = await inGuest(`useradd --system --home-dir /var/lib/leasehold leasehold
      cp /opt/leasehold/deploy/leasehold-backup.* /etc/systemd/system/
      cp /opt/leasehold/deploy/leasehold.service /etc/systemd/system/coordinator.service
      systemctl daemon-reload
      install -d -o leasehold -g leasehold /var/lib/leasehold-backups; cd /var/lib/leasehold-backups
      touch before-upgrade.db $(seq -f leasehold-202001%02gT000000-000Z.db 20)
      systemctl start leasehold-backup || ls > /out/failed
      systemctl start coordinator
      until curl -fs http://127.0.0.1:7400/v1/ready; do sleep 0.5; done
      systemctl enable leasehold-backup.timer
      systemctl start leasehold-backup
      ls > /out/pruned`)
    const [failed, pruned] = ['failed', 'pruned'].map((name) => read(name).trim().split('\n'))
    expect([failed.length, pruned.length]).toEqual([21, 15])
    expect(pruned.slice(0, 2)).toEqual(['before-upgrade.db', 'leasehold-20200108T000000-000Z.db'])
  })
})
