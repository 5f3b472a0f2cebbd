#!/usr/bin/env bash
# Unpacks packages of Debian 13 into the folder $1. It installs nothing, and leaves this machine's apt lists alone.
set -euo pipefail
target=$(realpath -m "${1:?usage: unpack-trixie.sh FOLDER PACKAGE...}")
shift
mkdir -p "$(dirname "$target")"
work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial
echo 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie main' >sources.list
options=(-qq -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$work/lists"
  -o "Dir::Cache=$work" -o APT::Sandbox::User=root -o Acquire::Languages=none)
apt-get "${options[@]}" update
apt-get "${options[@]}" download "${@/%//trixie}"
for package in ./*.deb; do dpkg-deb --extract "$package" root; done
mv -T root "$target"
