#!/bin/sh
# Imports leasehold-test-{client,postgres,redis}:1 into the Engine at DOCKER_HOST, from this machine's Debian packages. $1: an empty folder.
# Like the official images, the servers declare a volume and drop root, and PostgreSQL listens only on its socket while it initialises.
set -eu
cd "$1"
for postgres in /usr/lib/postgresql/*; do :; done

base() {
  mkdir -p "$1/bin" "$1/etc" "$1/tmp" "$1/data"
  chmod 1777 "$1/tmp"
  cp /bin/busybox "$1/bin"
  "$1/bin/busybox" --install "$1/bin"
  printf 'root:x:0:0::/root:/bin/sh\nserver:x:999:999::/tmp:/bin/sh\n' > "$1/etc/passwd"
  printf 'root:x:0:\nserver:x:999:\n' > "$1/etc/group"
}
add() {
  folder=$1
  shift
  { printf '%s\n' "$@"; ldd "$@" | grep -o '/[^ :]* (' | tr -d ' ('; } | sort -u | xargs cp --parents --dereference --target-directory "$folder"
}
import() {
  name=$1
  shift
  tar -C "$name" -c . | docker import --change "ENV PATH=/bin:/usr/bin:$postgres/bin" "$@" - "leasehold-test-$name:1" > /dev/null
  rm -rf "$name"
}

base client
add client "$postgres/bin/psql" /usr/bin/redis-cli
import client

base redis
add redis /usr/bin/redis-check-rdb /usr/bin/redis-cli
mv redis/usr/bin/redis-check-rdb redis/usr/bin/redis-server
cat > redis/bin/entrypoint <<'END'
#!/bin/sh -e
chown server /data
[ "$1" != redis-server ] || exec su server -c "cd /data; exec /usr/bin/$* --protected-mode no"
exec "$@"
END
chmod +x redis/bin/entrypoint
import redis --change 'ENTRYPOINT ["entrypoint"]' --change 'CMD ["redis-server"]' --change 'VOLUME /data'

base postgres
(cd "$postgres" && add "$OLDPWD/postgres" "$PWD/bin/postgres" "$PWD/bin/initdb" "$PWD/bin/pg_ctl" "$PWD/bin/pg_isready" "$PWD/bin/psql" \
  "$PWD/bin/pg_dump" "$PWD/lib/plpgsql.so" "$PWD/lib/dict_snowball.so" "$PWD/lib/pgcrypto.so")
cp -R --parents "/usr/share/postgresql/${postgres##*/}" /usr/share/zoneinfo/UTC /usr/share/zoneinfo/Etc postgres
mkdir -p postgres/var/run/postgresql
cat > postgres/bin/entrypoint <<'END'
#!/bin/sh -e
export PGDATA=/data PGUSER="${POSTGRES_USER:-postgres}"
if [ "$(id -u)" = 0 ]; then
  chown server /data /var/run/postgresql
  exec su -p server -c "PATH=$PATH exec entrypoint $*"
fi
if [ ! -s /data/PG_VERSION ]; then
  echo "${POSTGRES_PASSWORD:?the database needs a password}" > /tmp/password
  initdb --username "$PGUSER" --pwfile /tmp/password --encoding UTF8
  echo "listen_addresses = '*'" >> /data/postgresql.conf
  echo "host all all all scram-sha-256" >> /data/pg_hba.conf
  pg_ctl --wait --options "-c listen_addresses=''" start
  [ "${POSTGRES_DB:=$PGUSER}" = postgres ] || psql postgres --command "create database \"$POSTGRES_DB\""
  pg_ctl --wait --mode fast stop
fi
exec "$@"
END
chmod +x postgres/bin/entrypoint
import postgres --change 'ENTRYPOINT ["entrypoint"]' --change 'CMD ["postgres"]' --change 'VOLUME /data'
