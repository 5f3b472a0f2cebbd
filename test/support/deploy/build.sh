#!/usr/bin/env bash
# Builds two root file systems from this machine's Debian mirror, as stand-ins for public images. Needs root and mmdebstrap.
# $1/base.tar has only apt, like a slim image. $1/services.tar has PostgreSQL and Caddy.
set -euo pipefail
target=${1:?usage: build.sh FOLDER}
[ ! -d "$target" ] || exit 0
mkdir -p "$(dirname "$target")"
partial=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$partial"' EXIT

suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
# shellcheck disable=SC2016 # apt expands the field
mirrors() { apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' "Codename: $suite"; }
[ -n "$(mirrors)" ] || apt-get update -qq
mirror=$(mirrors | sed -n 1p)

bootstrap() {
  mmdebstrap --quiet --mode=root --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/doc/*' \
    --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' "${@:2}" "$suite" "$partial/$1" "$mirror"
}
bootstrap base.tar --variant=apt --include=passwd,libstdc++6,libatomic1
# shellcheck disable=SC2016 # mmdebstrap passes the root as $1
bootstrap services.tar --variant=essential --include=postgresql,caddy \
  --setup-hook='mkdir -p "$1/etc/postgresql-common" && echo "create_main_cluster = false" > "$1/etc/postgresql-common/createcluster.conf"' \
  --customize-hook='rm "$1"/usr/lib/*/libLLVM* "$1"/usr/lib/*/libz3* "$1"/usr/lib/postgresql/*/lib/llvmjit.so'
mv -T "$partial" "$target"
