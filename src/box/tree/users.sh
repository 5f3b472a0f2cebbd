# shellcheck shell=sh disable=SC2015,SC2034,SC2154,SC3067
# Tracks the runs that use the tree. Their folders are outside it, where `git clean` does not reach them.
run=$_lh_job-run.$$

register_run() {
  trap 'rm -rf "$stage" "$run"' EXIT
  [ -O "$run" ] || mkdir -m 700 "$run" || return 0
  echo "$(date +%s) $checkout $kind $label" 1<> "$run/about"
} 2> /dev/null

# Prints the history, then a line for each run of another checkout. A run whose client has been silent for a minute no longer counts.
# A detached command belongs to the checkout that synced last before it started.
print_users() {
  latest='' history='' detached=''
  [ ! -f "$state/list" ] || read -r latest history < "$state/history"
  printf '%s\n' "$history"
  for other in "$_lh_job"-run.[0-9]*; do
    [ -O "$other" ] && read -r seen owner about < "$other/about" || continue
    if ! kill -0 "${other##*.}"; then rm -rf "$other"
    elif [ "$owner" != "$checkout" ] && [ "$seen" -gt $(($(date +%s) - 60)) ]; then printf '%s\n' "$about"; fi
  done
  [ ! -s "$_lh_job/status" ] && _lh_alive || return 0
  [ -f "$_lh_job/checkout" ] || echo "${latest:-$checkout}" > "$_lh_job/checkout"
  read -r owner < "$_lh_job/checkout" && [ "$owner" != "$checkout" ] || return 0
  detached=yes
  echo detached
} 2> /dev/null

# After its turn, a session only renews its run and reports on the others. A release also tells the wrapper that the client has
# read the large answers.
follow_run() {
  while read -r request wrapper; do
    case $request in
      renew) register_run; continue ;;
      release) rm -rf "$run"; [ -z "$wrapper" ] || kill -URG "$wrapper" ;;
    esac
    print_users
    printf %s "$mark"
  done
}
