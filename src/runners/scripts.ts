/** The scripts that install and start the runner in a box. Secrets arrive on stdin. */
import { quote } from '../lib/shell-variables.ts'
import { reportSeconds } from '../model/runners/scale.ts'

/**
 * Prints `OS ARCHITECTURE FOLDER` for a download, then the folder of the box's runner, if any. `$1`: the box's own folder for the runner;
 * the rest: where an image may have it. The runner writes into its folder, so a read-only one is copied.
 */
export const findScript = `own=$1
case $own in /*) ;; *) own=$PWD/$own ;; esac
shift
case $(uname -s) in Darwin) os=osx ;; *) os=linux ;; esac
case $(uname -m) in x86_64) cpu=x64 ;; aarch64 | arm64) cpu=arm64 ;; arm*) cpu=arm ;; *) cpu=$(uname -m) ;; esac
echo "$os $cpu $own"
for folder in "$own" "$@"; do
  [ -x "$folder/run.sh" ] && [ -d "$folder/bin" ] || continue
  [ -w "$folder" ] || { rm -rf "$own.new" && cp -R "$folder" "$own.new" && mv "$own.new" "$own" && folder=$own; } || exit
  echo "$folder"
  break
done`

/** curl and apt read only the lower-case names, while the runner reads both. */
const proxyVariables = `export http_proxy="\${http_proxy:-$HTTP_PROXY}" https_proxy="\${https_proxy:-$HTTPS_PROXY}" no_proxy="\${no_proxy:-$NO_PROXY}"`

/**
 * Runs as root. Arguments: `libraries`, and the names of programs. A new machine's background upgrade holds the package manager's locks,
 * and `apt-get update` cannot wait for them, so the whole step is retried.
 */
const packagesScript = `export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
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
if command -v apt-get; then manager=apt; elif command -v dnf; then manager=dnf; else echo 'it has neither apt-get nor dnf' >&2; exit 1; fi
for delay in 2 5 10 20 30 30 30; do
  "with_$manager" "$@" 2> /dev/null && exit
  sleep "$delay"
done
"with_$manager" "$@"`

/**
 * Runs as root. Lets a job call `apt-get` as on a hosted runner: without a prompt, and without a background upgrade that holds the locks.
 * An upgrade that has begun is awaited, because killing it would leave packages half installed.
 */
const quietAptScript = `printf '%s;\\n' 'APT::Periodic::Enable "0"' 'APT::Get::Assume-Yes "true"' 'DPkg::Lock::Timeout "300"' > /etc/apt/apt.conf.d/99leasehold
systemctl stop apt-daily.timer apt-daily-upgrade.timer
for _ in $(seq 90); do
  systemctl is-active apt-daily.service apt-daily-upgrade.service | grep -q '^activ' || break
  sleep 2
done`

/** Runs as root. Installs the Docker plugins in its arguments under the first name that the box's repositories have, if any. */
const pluginsScript = `export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
if command -v apt-get; then
  apt-get -qq update
  install='apt-get -qq -y --no-remove install'
else
  install='dnf -q -y install'
fi
for name; do $install "docker-$name-plugin" || $install "docker-$name-v2" || $install "docker-$name"; done`

/**
 * Makes the runner able to start, and prints its version last. `$1`: its folder. `$2`: the archive's SHA-256, or empty if the box has the
 * runner. `$3`: what may be installed: `nothing`, `needs` or `tools`. `$4`: the folder of an outdated runner, whose `.env` is kept.
 * Stdin: a curl configuration with the archive's address. Nothing is unpacked before its checksum is verified.
 */
export const installScript = `folder=$1 checksum=$2 may=$3 outdated=$4 source=$(cat)
${proxyVariables}
fail() { echo "$*" >&2; exit 1; }
has() { command -v "$1" > /dev/null; }
as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo -n --preserve-env=http_proxy,https_proxy,no_proxy "$@"; fi; }
add() {
  [ "$may" != nothing ] || fail "the box lacks $*, and Leasehold installs no packages on its own host"
  as_root true 2> /dev/null || fail "the box lacks $*, and its user has no root access to install them. Use an image that has them"
  said=$(as_root sh -c ${quote(packagesScript)} leasehold "$@" 2>&1 > /dev/null) || fail "failed to install $* in the box: $said"
}

if [ "$may" = tools ] && has apt-get; then as_root sh -c ${quote(quietAptScript)} > /dev/null 2>&1; fi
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
  [ -z "$plugins" ] || as_root sh -c ${quote(pluginsScript)} leasehold $plugins > /dev/null 2>&1
esac

if [ -n "$checksum" ]; then
  new=$folder.$$
  mkdir -p "$new" || exit
  for delay in 1 5 15 last; do
    echo "$source" | curl --config - --fail --silent --show-error --location --connect-timeout 20 --speed-limit 1000 --speed-time 20 \\
      --output "$new.tgz" && break
    [ "$delay" != last ] || fail 'failed to download the runner in 4 attempts'
    sleep "$delay"
  done
  sum=$(sha256sum "$new.tgz" 2> /dev/null || shasum -a 256 "$new.tgz") || exit
  [ "\${sum%% *}" = "$checksum" ] || fail "the download has the SHA-256 \${sum%% *}, but GitHub lists $checksum"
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
echo "$version" | grep -E '^[0-9]+[.][0-9.]+' || echo unknown`

/**
 * Ends a job after `$2` seconds, which needs no controller. A runner that is shut down skips `always()` and post steps, so the running step
 * is failed first, with a line in its log, and the runner is shut down a minute later.
 */
const watchdog = `end=$(($(date +%s) + $2))
wait_until() { while [ "$(date +%s)" -lt "$1" ]; do kill -0 $$ || exit; sleep 2; done; }
pids_of() { for one in /proc/[0-9]*; do [ ! "$one/exe" -ef "bin/$1" ] || echo "\${one#/proc/}"; done; }
wait_until "$end"
for worker in $(pids_of Runner.Worker); do
  for step in $(grep -l "^PPid:.$worker$" /proc/[0-9]*/status | cut -d / -f 3); do
    echo '::error::Leasehold stopped this job, because it ran longer than the jobTimeout of its runner set.' >> "/proc/$step/fd/2" &
    sleep 1
    kill -TERM "$step"
  done
done
wait_until $((end + ${reportSeconds / 2}))
kill -TERM $(pids_of Runner.Listener)`

/** `$1`: the runner's folder. `$2`: for the watchdog. Without the last variable, a version that GitHub refuses would exit with 0. */
export const runScript = `IFS= read -r ACTIONS_RUNNER_INPUT_JITCONFIG && cd "$1" || exit
(${watchdog}) > /dev/null 2>&1 &
[ -n "$ImageOS" ] || [ ! -r /etc/os-release ] || export ImageOS="$(. /etc/os-release && echo "$ID\${VERSION_ID%%.*}")"
export ACTIONS_RUNNER_INPUT_JITCONFIG RUNNER_ALLOW_RUNASROOT=1 ACTIONS_RUNNER_RETURN_VERSION_DEPRECATED_EXIT_CODE=1
exec ./run.sh`

/** Arguments: the folders that may have the runner. Prints the last errors and warnings of its own log, without their times. */
export const diagnosticsScript = `for folder; do cat "$folder"/_diag/Runner_*.log 2> /dev/null; done |
  sed -n -E 's/^\\[[^]]* (ERR|WARN) +[^]]*\\] *//p' | tail -n 200`

/** `$1`: GitHub's address. Prints a line for each thing that ordinary workflows need and the box lacks. */
export const surveyScript = `${proxyVariables}
for program in git unzip docker; do command -v "$program" > /dev/null || echo "missing $program"; done
! command -v docker > /dev/null || docker version > /dev/null 2>&1 || echo 'missing access to a Docker daemon'
for name in compose buildx; do ! command -v docker > /dev/null || docker "$name" version > /dev/null 2>&1 || echo "missing docker $name"; done
! command -v curl > /dev/null || said=$(curl --silent --show-error --max-time 20 --output /dev/null "$1" 2>&1) || echo "unreachable" $said`

export const deprecatedStatus = 7

/** The first is that of GitHub's own container image. */
export const imageFolders = ['/home/runner', '/home/runner/actions-runner', '/opt/actions-runner', '/actions-runner']
