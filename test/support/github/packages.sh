#!/usr/bin/env bash
# Builds an apt repository in the folder $2 with what the runners install in the guest $1, which has no network. The guest also lacks apt,
# whose packages go into $2/apt.
set -euo pipefail
guest=$(realpath "${1:?usage: packages.sh GUEST FOLDER}") target=${2:?usage: packages.sh GUEST FOLDER}
partial=$(realpath "$(mktemp -d "$target.XXXXXX")")
chmod 755 "$partial"
download() { # download FOLDER PACKAGE...
  mkdir -p "$1/partial"
  apt-get install -qq --yes --download-only --no-install-recommends -o APT::Sandbox::User=root -o Debug::NoLocking=true \
    -o Dir::State::status="$guest/var/lib/dpkg/status" -o Dir::Cache::archives="$1" "${@:2}"
}
apt-get update -qq
download "$partial/apt" apt
download "$partial" libicu72 git unzip docker.io
(
  cd "$partial"
  for file in *.deb; do
    mv -- "$file" "${file%%_*}.deb"
    file=${file%%_*}.deb
    dpkg-deb --field "$file"
    printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$file" "$(stat -c %s "$file")" "$(sha256sum "$file" | cut -d ' ' -f 1)"
  done >Packages
)
mv -T "$partial" "$target"
