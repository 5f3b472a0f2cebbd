# shellcheck shell=sh disable=SC2015,SC2034,SC2154,SC3067
# Tracks the runs that use the tree. Their folders are outside it, where `git clean` does not reach them.
. ../detached/processes.sh
run=$_lh_place-run.$$

# $1: a line of /proc/PID/stat, or nothing on a system without it.
parse_process() {
  # shellcheck disable=SC2086
  set -- ${1##*") "}
  process_state=$1 process_group=$3 process_start=${20}
}

# $1: a run's folder, in which its command has noted its process. The start time tells that from a later process with its id.
command_runs() {
  [ -O "$1" ] && read -r process noted < "$1/command" && kill -0 "$process" || return
  parse_process "$noted"
  noted=$process_start current=''
  read -r current < "/proc/$process/stat"
  parse_process "$current"
  [ "$process_start" = "$noted" ] && [ "$process_state" != Z ]
} 2> /dev/null

# Like `command_runs`, but the command's children count too. A live process with the command's id would be a later one.
group_runs() {
  remains=leader
  ! command_runs "$1" || return 0
  [ -O "$1" ] && read -r process noted < "$1/command" || return
  parse_process "$noted"
  remains=children
  [ "${process_group:-0}" -gt 1 ] && [ ! -e "/proc/$process/fd/0" ] || return
  for member in /proc/[0-9]*/stat; do
    read -r current < "$member" || continue
    # shellcheck disable=SC2086
    set -- ${current##*") "}
    [ "$3" != "$process_group" ] || [ "$1" = Z ] || return 0
  done
  return 1
} 2> /dev/null

# The command may have been sent just before its client died.
end_command() {
  true > "$run/ending"
  wait_while 2 test ! -s "$run/command"
  command_runs "$run" && [ "$process_group" -gt 1 ] || return 0
  kill -TERM "-$process_group"
  wait_while 50 kill -0 "-$process_group" && return
  kill -KILL "-$process_group"
  wait_while 20 kill -0 "-$process_group"
} 2> /dev/null

await_ending_commands() {
  for other in "$_lh_place"-run.[0-9]*/ending; do wait_while 80 test -O "$other" || rm -f "$other"; done
}

# A run's folder stays for as long as its command runs. Only a client that has seen the command's end leaves its children untracked.
forget_run() { [ ! -d "$1" ] || "${2:-group_runs}" "$1" || rm -rf "$1"; }

register_run() {
  trap '[ ! -d "$stage" ] || rm -rf "$stage"; forget_run "$run"; end_watch' EXIT
  register_watch
  [ -O "$run" ] || mkdir -m 700 "$run" || return 0
  printf '%s\n' "$(date +%s) $checkout $kind $label" "$client" 1<> "$run/about"
} 2> /dev/null

# Arguments: the checkout, kind, client and session of the run whose command `group_runs` has just found.
print_command() {
  target=$process whose=other session=closed
  [ "${process_group:-0}" -le 1 ] || target=-$process_group
  [ "$1" != "$checkout" ] || whose=own
  ! kill -0 "$4" || session=open
  echo "command $whose $2 $target $session $remains $3"
}

# Prints the history, a line for each running command, one for the last detached command and for an uncollected job, and one for each run of another checkout.
# Another checkout's run no longer counts when its client has been silent for a minute.
# A detached command belongs to the checkout that synced last before it started.
print_users() {
  latest='' history='' detached=''
  [ ! -f "$state/list" ] || read -r latest history < "$state/history"
  printf '%s\n' "$history"
  for other in "$_lh_place"-run.[0-9]*; do
    [ -O "$other" ] && { read -r seen owner about && { read -r lock || lock=''; }; } < "$other/about" || continue
    ! group_runs "$other" || print_command "$owner" "${about%% *}" "$lock" "${other##*.}"
    if ! kill -0 "${other##*.}"; then forget_run "$other"
    elif [ "$owner" != "$checkout" ] && [ "$seen" -gt $(($(date +%s) - 60)) ]; then printf '%s\n' "$about"; fi
  done
  _lh_find_job
  read -r job_id program job < "$_lh_job/about" || return 0
  read -r purpose < "$_lh_job/purpose" || purpose=''
  job_state=ended
  ! job_runs || job_state=running
  printf '%s\n' "job $job_id $job_state ${job:-$program} $purpose"
  ! _lh_find_uncollected || printf '%s\n' "uncollected $_lh_name"
  [ $job_state = running ] || return 0
  [ -f "$_lh_job/checkout" ] || echo "${latest:-$checkout}" > "$_lh_job/checkout"
  read -r owner < "$_lh_job/checkout" || return 0
  detached=other
  [ "$owner" = "$checkout" ] || { echo detached; return; }
  detached=own
  printf '%s\n' "own detached ${job:-$program} $_lh_job/began"
} 2> /dev/null

# After its turn, a session only reads, renews its run and reports on the others. A release also tells the wrapper that the client
# has read the large answers. The input ends when the client exits or dies, but not while it is suspended.
follow_run() {
  trap '' PIPE
  while read -r request argument size; do
    case $request in
      renew) register_run; continue ;;
      release) forget_run "$run" command_runs; end_watch; [ -z "$argument" ] || kill -URG "$argument" ;;
      names | children | list | read)
        format=$argument errors=/dev/null
        [ ! -O "$run" ] || errors=$run/errors
        reply
        continue ;;
    esac
    print_users
    printf %s "$mark"
  done
  [ "$without_client" != end ] || [ ! -d "$run" ] || end_command
  return 0
}
