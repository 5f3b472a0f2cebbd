/** An image of this machine's PostgreSQL, for a Swarm without a registry. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { postgresPrograms } from './postgres.ts'

const script = `
set -eu
bin=$1 root=$2; shift 2
mkdir -p "$root/etc" "$root/bin" "$root/data" "$root/tmp"
files="$bin/postgres $bin/initdb $bin/psql $bin/../lib/plpgsql.so $bin/../lib/dict_snowball.so /bin/sh"
cp -rL --parents $files $(ldd $files | grep -o '/[^ :]* (' | tr -d '(' | sort -u) "$("$bin/pg_config" --sharedir)" /usr/share/zoneinfo/UTC "$root"
echo 'postgres:x:999:999::/:/bin/sh' > "$root/etc/passwd"
chown 999 "$root/data" "$root/tmp"
for socket; do tar -C "$root" -c . | docker -H "unix://$socket" import -c "ENV PATH=$bin:/bin PGDATA=/data PGHOST=/tmp" -c 'USER 999' - test-postgres:1; done
`

/** @returns a Compose service that keeps its database in `/data` */
export const loadPostgres = async (folder: string, sockets: readonly string[]) => {
  await promisify(execFile)('sh', ['-c', script, 'sh', postgresPrograms(), folder, ...sockets])
  const command = ['sh', '-c', '[ -e /data/PG_VERSION ] || initdb --no-sync; exec postgres -k /tmp']
  return { image: 'test-postgres:1', command, stop_signal: 'SIGINT' }
}
