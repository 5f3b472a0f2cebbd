#!/bin/sh
# The steps of install.sh that need root. Arguments: one of these functions, and its own arguments.
# shellcheck disable=SC2046,SC2086
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1

with_apt() {
  apt-get -qq update || return
  packages=
  for name; do
    case $name in
      libraries) name="ca-certificates libkrb5-3 zlib1g $(apt-cache pkgnames lib | grep -E '^lib(icu[0-9]+|ssl3(t64)?)$')" ;;
      docker) name=docker.io ;;
    esac
    packages="$packages $name"
  done
  apt-get -qq -y -o DPkg::Lock::Timeout=120 install $packages
}
with_dnf() { dnf -q -y install $(echo "$@" | sed 's/libraries/libicu openssl-libs krb5-libs zlib/'); }

# Arguments: "libraries", and the names of programs. A new machine's background upgrade holds the package manager's locks, and
# "apt-get update" cannot wait for them, so the whole step is retried.
packages() {
  if command -v apt-get; then manager=apt; elif command -v dnf; then manager=dnf; else echo 'it has neither apt-get nor dnf' >&2; exit 1; fi
  for delay in 2 5 10 20 30 30 30; do
    "with_$manager" "$@" 2> /dev/null && exit
    sleep "$delay"
  done
  "with_$manager" "$@"
}

# Installs each Docker plugin under the first name that the box's repositories have, if any.
plugins() {
  install='dnf -q -y install'
  if command -v apt-get; then
    apt-get -qq update
    install='apt-get -qq -y --no-remove install'
  fi
  for name; do $install "docker-$name-plugin" || $install "docker-$name-v2" || $install "docker-$name"; done
}

# Lets a job call apt-get as on a hosted runner: without a prompt, and without a background upgrade that holds the locks.
# An upgrade that has begun is awaited, because killing it would leave packages half installed.
quiet_apt() {
  printf '%s;\n' 'APT::Periodic::Enable "0"' 'APT::Get::Assume-Yes "true"' 'DPkg::Lock::Timeout "300"' > /etc/apt/apt.conf.d/99leasehold
  systemctl stop apt-daily.timer apt-daily-upgrade.timer
  for _ in $(seq 90); do
    systemctl is-active apt-daily.service apt-daily-upgrade.service | grep -q '^activ' || break
    sleep 2
  done
}

"$@"
