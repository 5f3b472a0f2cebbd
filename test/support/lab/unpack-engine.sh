#!/usr/bin/env bash
# Unpacks Docker Engine 26, Debian 13's docker.io, into the folder $1. It installs nothing, and leaves this machine's apt lists alone.
set -euo pipefail
target=$(realpath -m "${1:?usage: unpack-engine.sh FOLDER}")
mkdir -p "$(dirname "$target")"
work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial
echo 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie main' >sources.list
options=(-qq -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$work/lists"
  -o "Dir::Cache=$work" -o APT::Sandbox::User=root -o Acquire::Languages=none)
apt-get "${options[@]}" update
apt-get "${options[@]}" download docker.io/trixie
dpkg-deb --extract docker.io_*.deb root
root/usr/sbin/dockerd --version
mv -T root "$target"
