/** The scripts that install and start the runner in a box. Secrets arrive on stdin. */
import { shellScript } from '../lib/shell-script.ts'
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

const rootScript = shellScript('./as-root.sh', import.meta.url)

export const installScript = [`root_script=${quote(rootScript)}`, proxyVariables, shellScript('./install.sh', import.meta.url)].join('\n')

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
