#!/usr/bin/env bash
# Builds the root file system of the test guest in the folder $1, in about a minute. Needs root and Debian's mmdebstrap.
set -euo pipefail
target=${1:?usage: build.sh FOLDER}
[ ! -d "$target" ] || exit 0
mkdir -p "$(dirname "$target")"
partial=$(mktemp -d "$target.XXXXXX")
chmod 755 "$partial"
mmdebstrap --quiet --mode=root --variant=essential --dpkgopt=force-unsafe-io \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
  --include=systemd-sysv,dbus,cloud-init,python3-cffi-backend,openssh-server,curl,sudo,iproute2 \
  bookworm "$partial" http://deb.debian.org/debian
mv -T "$partial" "$target"
