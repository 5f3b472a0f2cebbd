#!/usr/bin/env bash
# Builds stand-ins for public images from this machine's Debian mirror and programs, as archives for `docker load`.
# $1/bases.tar has Node.js, SOPS and Helm, and $1/services.tar has PostgreSQL and Caddy. Needs root and mmdebstrap, and node, npm, sops and helm in PATH.
set -euo pipefail
here=$(realpath "$(dirname "$0")")
target=$(realpath -m "${1:?usage: build.sh FOLDER}")
[ ! -d "$target" ] || exit 0
mkdir -p "$(dirname "$target")"
work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
cd "$work"
mkdir out

suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
mirrors() { apt-get indextargets --format "\$(REPO_URI)" 'Origin: Debian' "Codename: $suite"; }
[ -n "$(mirrors)" ] || apt-get update -qq
mirror=$(mirrors | sed -n 1p)

bootstrap() { # bootstrap FOLDER OPTION...
  mmdebstrap --quiet --mode=root --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/doc/*' \
    --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' "${@:2}" "$suite" "$1" "$mirror"
}

archive() { # archive FOLDER TAG CONFIG TAG CONFIG: two images that share the folder as their only layer
  tar -C "$1" --numeric-owner -cf layer.tar .
  read -r digest _ < <(sha256sum layer.tar)
  for n in 3 5; do
    echo "{ \"os\": \"linux\", \"architecture\": \"$(dpkg --print-architecture)\", \"config\": ${!n},
      \"rootfs\": { \"type\": \"layers\", \"diff_ids\": [\"sha256:$digest\"] } }" > "$n.json"
  done
  echo "[{ \"RepoTags\": [\"$2\"], \"Config\": \"3.json\", \"Layers\": [\"layer.tar\"] },
    { \"RepoTags\": [\"$4\"], \"Config\": \"5.json\", \"Layers\": [\"layer.tar\"] }]" > manifest.json
  tar -cf "out/$1.tar" manifest.json 3.json 5.json layer.tar
}
path=PATH=/usr/local/bin:/usr/sbin:/usr/bin

bootstrap bases --variant=apt --include=passwd,libstdc++6,libatomic1
install "$(command -v node)" bases/usr/local/bin/
install -D "$(command -v sops)" bases/opt/sops/sops
# The SOPS image stands in for Helm's too.
install "$(command -v helm)" bases/opt/sops/
cp -r "$(dirname "$(realpath "$(command -v npm)")")/.." bases/usr/local/lib/npm
ln -s ../lib/npm/bin/npm-cli.js bases/usr/local/bin/npm
for file in "$(npm config get cafile)" "${NODE_EXTRA_CA_CERTS:-}"; do [ ! -f "$file" ] || cat "$file"; done > bases/etc/npm-ca.pem
# The Dockerfile has to delete this.
openssl rand -hex 16 > bases/etc/machine-id
archive bases stand-in-node:1 "{ \"Env\": [\"$path\", \"NODE_EXTRA_CA_CERTS=/etc/npm-ca.pem\"] }" \
  stand-in-sops:1 "{ \"Env\": [\"$path:/opt/sops\"] }"

mkdir -p services/etc/postgresql-common
echo 'create_main_cluster = false' > services/etc/postgresql-common/createcluster.conf
bootstrap services --variant=essential --include=postgresql,caddy --skip=check/empty
rm -r services/usr/lib/*/lib{LLVM,z3}* services/usr/lib/postgresql/*/lib/{llvmjit.so,bitcode} services/usr/share/i18n
chroot services install -d -o postgres /var/lib/postgresql/data /run/postgresql
cp "$here/postgres.sh" services/
archive services postgres:17 "{ \"Env\": [\"$path\"], \"User\": \"postgres\", \"Cmd\": [\"/postgres.sh\"] }" \
  caddy:2 "{ \"Env\": [\"$path\", \"XDG_DATA_HOME=/data\"], \"Cmd\": [\"caddy\", \"run\", \"--config\", \"/etc/caddy/Caddyfile\"] }"

mv -T out "$target"
