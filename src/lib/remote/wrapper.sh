# shellcheck shell=sh
# Runs a program, and reports in marks inside its output that the session is ready, how the program ended, and that its outputs closed.
# Arguments: the tag of the marks, the mode, `setsid` or `stay`, and the program. marks.ts describes the modes.
_lh_tag=$1 _lh_mode=$2 _lh_session=$3 _lh_drains=${_lh_input_ends-}
shift 3
unset _lh_input_ends
. ./box-state.sh
_lh_mark() { printf '\370%s%s;' "$_lh_tag" "$*"; }
_lh_mark_both() {
  [ -t 3 ] || _lh_mark "$@" >&3
  _lh_mark "$@"
}
_lh_read_pid() { read -r _lh_self _ < /proc/self/stat || _lh_self=$(exec /bin/sh -c 'echo $PPID'); }

# Sets _lh_kills to the number of processes that the box's memory limit has killed, in either version of control groups.
# It avoids read, which never returns in BusyBox 1.38 after a trapped signal.
_lh_count_kills() {
  _lh_kills=0 _lh_key=''
  # shellcheck disable=SC2013
  for _lh_value in $(cat /sys/fs/cgroup/memory.events /sys/fs/cgroup/memory/memory.oom_control); do
    [ "$_lh_key" != oom_kill ] || _lh_kills=$_lh_value
    _lh_key=$_lh_value
  done
}

# The program's stderr is descriptor 3. The shell's own is closed to notices such as "Killed".
_lh_run() {
  _lh_watch_box
  _lh_count_kills
  (
    case $_lh_mode in copy | hold)
      _lh_read_pid
      echo "$_lh_self"
      echo "$_lh_self" >&3
      ;;
    esac
    exec "$@" 2>&3 3>&- 4>&- 5>&- 6>&-
  )
  _lh_status=$? _lh_before=$_lh_kills
  _lh_how=${_lh_signalled:+signalled}
  ! _lh_box_is_ending || _lh_how=box-ending
  [ "$_lh_status" = 0 ] || _lh_count_kills
  [ "$_lh_kills" -le "$_lh_before" ] || _lh_mark oom "$(cd /sys/fs/cgroup && cat memory.max memory/memory.limit_in_bytes)"
  _lh_mark_both ended "$_lh_status" "$_lh_how"
  return "$_lh_status"
}

# The shell that read the profile stays in the program's group as a zombie, if the box's first process is slow to collect it.
# Only later process ids are read, because reading all of them takes longer than a round trip.
_lh_group_has_ended() {
  kill -0 "-$_lh_pid" || return 0
  _lh_zombie=''
  for _lh_other in /proc/[0-9]*; do
    [ "${_lh_other#/proc/}" -gt "$_lh_pid" ] || continue
    read -r _lh_line < "$_lh_other/stat" || continue
    # shellcheck disable=SC2086
    set -- ${_lh_line##*") "}
    [ "$3" = "$_lh_pid" ] || continue
    [ "$1" = Z ] || return
    _lh_zombie=1
  done
  [ -n "$_lh_zombie" ]
}

# Sets _lh_end_word to the program's pid and the last word of `_lh_end_file`, unless its process group still has a process.
_lh_read_end_file() {
  _lh_end_word=''
  [ -f "${_lh_end_file-}" ] && _lh_group_has_ended && read -r _lh_line < "$_lh_end_file" || return 0
  _lh_line=${_lh_line##* }
  # Any program can write the file, and a mark must be short and plain.
  case $_lh_line in *[!0-9a-f:]*) return ;; esac
  [ ${#_lh_line} -gt 64 ] || _lh_end_word=$_lh_pid/$_lh_line
}

# Prints the pid of tee, the input, and a mark with its size. The data goes to tee's file, because some versions buffer stdout.
_lh_count() {
  exec 8>&1
  _lh_bytes=$({ (_lh_read_pid && echo "$_lh_self" >&8 && exec tee /dev/fd/8) || echo failed >&6; } | wc -c)
  echo "bytes=$((_lh_bytes + 0))" >&6
  _lh_read_end_file
  _lh_mark closed $((_lh_bytes + 0)) ${_lh_end_word:+"$_lh_end_word"}
}

# When the client has left, a running program gets a broken pipe. After its end, the output of its background jobs is discarded instead.
# Descriptor 9 identifies the first cat for `discardLaterOutput`.
_lh_deliver() {
  read -r _lh_tee
  (exec cat 9<&0) && return
  echo failed >&6
  if [ -d "/proc/$_lh_pid" ] || kill -0 "$_lh_pid"; then kill -KILL "$_lh_tee"; else cat > /dev/null; fi
}

# $1: the descriptor to copy to. Only in mode hold does the wrapper wait for the copy, because sshd frees a session when its program exits.
_lh_copy() {
  exec 7<&0 >&"$1" 5>&-
  [ "$_lh_mode" = hold ] || exec 6> /dev/null
  [ "$1" = 4 ] || _lh_end_file=''
  {
    exec <&7
    read -r _lh_pid
    _lh_count | _lh_deliver
  } &
}

# shellcheck disable=SC3013 # Every shell on Linux has -ef.
_lh_has_writer() {
  for _lh_other in /proc/[0-9]*; do
    case ${_lh_other#/proc/} in "$$" | "$PPID") continue ;; esac
    if [ "$_lh_other/fd/1" -ef /proc/$$/fd/1 ] || [ "$_lh_other/fd/2" -ef /proc/$$/fd/3 ]; then return 0; fi
  done
  return 1
}

# The wrapper's exit would hang up a terminal, so it stays a little longer than the client reads on.
_lh_await_writers() {
  _lh_tenths=25
  while _lh_has_writer; do
    [ "$_lh_tenths" -gt 0 ] && sleep 0.1 || return
    _lh_tenths=$((_lh_tenths - 1))
  done
}

_lh_can_copy() { command -v cat && command -v tee && command -v wc && [ -e /dev/fd/3 ]; } > /dev/null

exec 3>&2 2> /dev/null
_lh_read_boot
trap '_lh_received=1' URG
_lh_mark ready $$ "$_lh_boot/$_lh_init"
[ "$_lh_session" = stay ] || ! command -v setsid > /dev/null || set -- setsid "$@"
[ "$_lh_mode" = direct ] || _lh_can_copy || _lh_mode=watch
case $_lh_mode in direct | watch)
  _lh_run "$@"
  if [ "$_lh_mode" = direct ] || _lh_await_writers; then _lh_mark_both closed 0; fi
  exit "$_lh_status"
  ;;
esac

trap '' HUP INT QUIT TERM USR1 USR2 PIPE
exec 4>&1
_lh_report=$(
  exec 6>&1
  { { _lh_run "$@" 3>&1 >&5; echo "status=$?" >&6; } | _lh_copy 3; } 5>&1 | _lh_copy 4
)
_lh_status='' _lh_bytes=0
for _lh_word in $_lh_report; do
  case $_lh_word in
    status=*) _lh_status=${_lh_word#*=} ;;
    bytes=*) _lh_bytes=$((_lh_bytes + ${_lh_word#*=})) ;;
    failed) _lh_mode=copy ;;
  esac
done
# A client that lacks a mark waits for this exit.
[ "$_lh_mode" = hold ] && [ -n "$_lh_status" ] || exit "${_lh_status:-125}"

# A connection that closes with unread input is reset, which drops the output that is on its way.
trap - HUP TERM
[ -z "$_lh_drains" ] || cat > /dev/null 3>&- 4>&-

# Less than this fits in the buffers on the way. The client confirms more with URG.
if [ "$_lh_bytes" -gt 250000 ]; then
  sleep 3600 3>&- 4>&- > /dev/null &
  trap 'kill -KILL $!' URG
  [ -z "$_lh_received" ] || kill -KILL $!
  wait $!
fi
exit "$_lh_status"
