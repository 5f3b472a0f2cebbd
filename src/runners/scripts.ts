/** The scripts that install and start the runner in a box. Secrets arrive on stdin. */

/**
 * Prints `found FOLDER`, or `missing OS ARCHITECTURE` in GitHub's terms. `$1`: the box's own folder for the runner; the rest: where an
 * image may have it. The runner writes into its folder, so a read-only one is copied.
 */
export const findScript = `own=$1
case $own in /*) ;; *) own=$PWD/$own ;; esac
shift
for folder in "$own" "$@"; do
  [ -x "$folder/run.sh" ] && [ -d "$folder/bin" ] || continue
  [ -w "$folder" ] || { rm -rf "$own.new" && cp -R "$folder" "$own.new" && mv "$own.new" "$own" && folder=$own; } || exit
  echo "found $folder"
  exit
done
case $(uname -s) in Darwin) os=osx ;; *) os=linux ;; esac
case $(uname -m) in x86_64) cpu=x64 ;; aarch64 | arm64) cpu=arm64 ;; arm*) cpu=arm ;; *) cpu=$(uname -m) ;; esac
echo "missing $os $cpu"`

/** `$1`: the folder. `$2`: the archive's SHA-256. Stdin: a curl configuration with the address. Nothing is unpacked before the check. */
export const installScript = `command -v curl > /dev/null || { echo 'the image has neither the runner nor curl; add one of them' >&2; exit 1; }
new=$1.$$
mkdir -p "$new" && curl --config - --fail --silent --show-error --location --retry 3 --output "$new.tgz" || exit 1
sum=$(sha256sum "$new.tgz" 2> /dev/null || shasum -a 256 "$new.tgz") || exit 1
[ "\${sum%% *}" = "$2" ] || { echo "the download has the SHA-256 \${sum%% *}, but GitHub lists $2" >&2; exit 1; }
tar -xzof "$new.tgz" -C "$new" && rm -rf "$new.tgz" "$1" && mv "$new" "$1"`

/** `$1`: the runner's folder. Without the last variable, a version that GitHub refuses would exit with 0. */
export const runScript = `IFS= read -r ACTIONS_RUNNER_INPUT_JITCONFIG && cd "$1" || exit
export ACTIONS_RUNNER_INPUT_JITCONFIG RUNNER_ALLOW_RUNASROOT=1 ACTIONS_RUNNER_RETURN_VERSION_DEPRECATED_EXIT_CODE=1
exec ./run.sh`

export const deprecatedStatus = 7

/** The first is that of GitHub's own container image. */
export const imageFolders = ['/home/runner', '/home/runner/actions-runner', '/opt/actions-runner', '/actions-runner']
