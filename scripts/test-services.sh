#!/usr/bin/env bash
# Installs the services and tools of a test tier where they are missing: `test-services.sh merge` or `test-services.sh release`.
# Needs root on Debian, and micromamba for what Debian lacks. Everything but Debian's packages goes into .tmp.
# shellcheck disable=SC2317 # The functions are called through `install`.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1
tier=${1:?usage: test-services.sh merge|release}
PATH=$PATH:/usr/sbin:/sbin:$PWD/.tmp/sops/bin:$PWD/.tmp/deploy/bin

install() { # install NAME COMMAND...
  local name=$1 start=$SECONDS
  shift
  "$@" >/dev/null || { echo "FAILED: install $name" >&2; return 1; }
  echo "installed $name in $((SECONDS - start)) s"
}

packages=()
need() { # need PACKAGE COMMAND...: the command succeeds if the package is installed
  local package=$1
  shift
  "$@" >/dev/null 2>&1 || packages+=("$package")
}
need postgresql sh -c 'command -v initdb || ls /usr/lib/postgresql/*/bin/initdb'
need redis-tools command -v redis-check-rdb
need pgbouncer command -v pgbouncer
need shellcheck command -v shellcheck
need procps command -v ps
need util-linux command -v unshare
need gcc command -v cc
need libc6-dev test -f /usr/include/dlfcn.h
need libfaketime sh -c 'ls /usr/lib/*/faketime/libfaketime.so.1'
need docker.io sh -c 'command -v dockerd && command -v docker'
need busybox-static dpkg -s busybox-static
need docker-registry command -v docker-registry
need openssl command -v openssl
need iproute2 command -v ip
need libicu-dev sh -c 'ls /usr/lib/*/libicuuc.so.*'
need git command -v git
need openssh-server command -v sshd
need age command -v age-keygen
need hcloud-cli test -x /usr/bin/hcloud
need mmdebstrap command -v mmdebstrap
need systemd-container command -v systemd-nspawn
need systemd command -v systemd-analyze
need containerd command -v containerd
need containernetworking-plugins test -x /usr/lib/cni/bridge
need chromium command -v chromium
if [ "$tier" = release ]; then
  need podman command -v podman
  need netavark test -x /usr/lib/podman/netavark
  need aardvark-dns test -x /usr/lib/podman/aardvark-dns
fi

apt_install() {
  [ "$(id -u)" -eq 0 ] || { echo 'only root can install packages' >&2; return 1; }
  # Debian would create and start a cluster of its own; the tests start theirs.
  mkdir -p /etc/postgresql-common
  [ -e /etc/postgresql-common/createcluster.conf ] || echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf
  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io "$@"
}

# Installing the package would start a Prometheus server.
unpack_promtool() (
  mkdir -p .tmp/prometheus && cd .tmp/prometheus && apt-get update -qq && apt-get download -qq -o APT::Sandbox::User=root prometheus &&
    dpkg-deb --fsys-tarfile prometheus_*.deb | tar -x ./usr/bin/promtool && rm prometheus_*.deb
)

from_debian() {
  [ "${#packages[@]}" -eq 0 ] || install "${packages[*]}" apt_install "${packages[@]}" || return
  [ -x .tmp/prometheus/usr/bin/promtool ] || install promtool unpack_promtool || return
  [ -d .tmp/guest ] || install 'the SSH guest' test/support/guest/build.sh .tmp/guest || return
  [ "$tier" != release ] || [ -d .tmp/docker-26 ] || install 'Docker Engine 26' test/support/lab/unpack-trixie.sh .tmp/docker-26 docker.io || return
  [ "$tier" != release ] || [ -d .tmp/rust-coreutils ] ||
    install 'Rust coreutils' test/support/lab/unpack-trixie.sh .tmp/rust-coreutils rust-coreutils libc6 libgcc-s1 libselinux1 libpcre2-8-0 || return
  [ "$tier" != release ] || [ -d .tmp/guest-packages ] ||
    install "the guest's packages" test/support/github/packages.sh .tmp/guest .tmp/guest-packages
}

conda() { # conda FOLDER PROGRAM PACKAGE...
  [ -x ".tmp/$1/bin/$2" ] || install "${*:3}" micromamba create --yes --quiet --no-pyc --prefix "$PWD/.tmp/$1" --channel conda-forge "${@:3}"
}

from_conda_forge() {
  conda sops sops go-sops &&
    conda aws moto_server moto=5.1.22 flask flask-cors awscli &&
    conda k8s kubelet kubernetes-server=1.34 kubernetes-client=1.34 etcd &&
    conda runner actions-runner actions-runner=2.324 &&
    conda deploy helm kubernetes-helm actionlint docker-compose &&
    { [ "$tier" != release ] || conda gcp gcloud google-cloud-sdk; }
}

iam_evaluator() {
  [ -d .tmp/iam/node_modules ] || install 'the IAM policy evaluator' npm install --prefix .tmp/iam --no-save --no-audit --no-fund \
    @cloud-copilot/iam-{simulate@0.1.173,data@0.21.202609261,policy@0.1.109,utils@0.1.82}
}

status=0
from_debian &
from_conda_forge || status=1
iam_evaluator || status=1
wait $! || status=1
if [ "$tier" = release ] && [ ! -d .tmp/stand-ins ]; then
  PATH=$PWD/node_modules/.bin:$PATH install 'the stand-ins for public images' test/support/deploy/build.sh .tmp/stand-ins || status=1
fi
exit "$status"
