#!/bin/sh
# Makes the runner able to start, and prints its version last. Nothing is unpacked before its checksum is verified.
# $1: its folder. $2: the archive's SHA-256, or empty if the box has the runner. $3: what may be installed: nothing, needs or tools.
# $4: the folder of an outdated runner, whose .env is kept. $root_script: the text of as-root.sh.
# Stdin: a curl configuration with the archive's address.
# shellcheck disable=SC1007,SC2015,SC2086,SC2154,SC3045
folder=$1 checksum=$2 may=$3 outdated=$4 source=$(cat)
fail() { echo "$*" >&2; exit 1; }
has() { command -v "$1" > /dev/null; }
as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo -n --preserve-env=http_proxy,https_proxy,no_proxy "$@"; fi; }
add() {
  [ "$may" != nothing ] || fail "the box lacks $*, and Leasehold installs no packages on its own host"
  as_root true 2> /dev/null || fail "the box lacks $*, and its user has no root access to install them. Use an image that has them"
  said=$(as_root sh -c "$root_script" leasehold packages "$@" 2>&1 > /dev/null) || fail "failed to install $* in the box: $said"
}

if [ "$may" = tools ] && has apt-get; then as_root sh -c "$root_script" leasehold quiet_apt > /dev/null 2>&1; fi
programs= missing= plugins=
[ -z "$checksum" ] || programs='bash curl tar gzip'
[ "$may" != tools ] || programs="$programs git unzip"
# A container cannot run a Docker daemon.
[ "$may" != tools ] || [ ! -d /run/systemd/system ] || programs="$programs docker"
for program in $programs; do has "$program" || missing="$missing $program"; done
if [ -n "$missing" ]; then
  [ "$may" = nothing ] || missing="libraries $missing"
  add $missing
fi
case $programs in *docker)
  # The group applies only to later logins, so the user also gets the socket.
  docker version > /dev/null 2>&1 || {
    as_root systemctl start docker && as_root usermod -aG docker "$(id -un)" && as_root chown "$(id -u)" /var/run/docker.sock
  } || fail 'failed to start Docker in the box'
  for name in compose buildx; do docker "$name" version > /dev/null 2>&1 || plugins="$plugins $name"; done
  [ -z "$plugins" ] || as_root sh -c "$root_script" leasehold plugins $plugins > /dev/null 2>&1
esac

if [ -n "$checksum" ]; then
  new=$folder.$$
  mkdir -p "$new" || exit
  for delay in 1 5 15 last; do
    echo "$source" | curl --config - --fail --silent --show-error --location --connect-timeout 20 --speed-limit 1000 --speed-time 20 \
      --output "$new.tgz" && break
    [ "$delay" != last ] || fail 'failed to download the runner in 4 attempts'
    sleep "$delay"
  done
  sum=$(sha256sum "$new.tgz" 2> /dev/null || shasum -a 256 "$new.tgz") || exit
  [ "${sum%% *}" = "$checksum" ] || fail "the download has the SHA-256 ${sum%% *}, but GitHub lists $checksum"
  tar -xzof "$new.tgz" -C "$new" || exit
  [ -z "$outdated" ] || [ ! -f "$outdated/.env" ] || cp "$outdated/.env" "$new" || exit
  rm -rf "$new.tgz" "$folder" && mv "$new" "$folder" || exit
  [ -x "$folder/run.sh" ] || fail 'the archive has no run.sh'
fi

ulimit -c 0
if ! version=$("$folder/bin/Runner.Listener" --version 2>&1); then
  [ "$may" != nothing ] || fail "$version"
  said=$(add libraries 2>&1) || fail "$version
$said"
  version=$("$folder/bin/Runner.Listener" --version 2>&1) || fail "$version"
fi
echo
echo "$version" | grep -E '^[0-9]+[.][0-9.]+' || echo unknown
