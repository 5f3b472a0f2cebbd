# shellcheck shell=sh
# Runs a program, and reports in marks inside its output that the session is ready, and how the program ended.
# Arguments: the tag of the marks, the mode, `setsid` or `stay`, and the program. marks.ts describes the modes.
_lh_tag=$1 _lh_mode=$2 _lh_session=$3
shift 3
. ./box-state.sh
_lh_mark() { printf '\370%s%s;' "$_lh_tag" "$*"; }

# The program's stderr is descriptor 3. The shell's own is closed to notices such as "Killed".
_lh_run() {
  _lh_watch_box
  (
    if [ "$_lh_mode" != direct ]; then
      read -r _lh_pid _ < /proc/self/stat || _lh_pid=$(exec /bin/sh -c 'echo $PPID')
      echo "$_lh_pid"
      echo "$_lh_pid" >&3
    fi
    exec "$@" 2>&3 3>&- 4>&- 5>&- 6>&-
  )
  _lh_status=$?
  _lh_how=${_lh_signalled:+signalled}
  ! _lh_box_is_ending || _lh_how=box-ending
  [ -t 3 ] || _lh_mark ended "$_lh_status" "$_lh_how" >&3
  _lh_mark ended "$_lh_status" "$_lh_how"
  return "$_lh_status"
}

# When the client has left, a running program gets a broken pipe. After its end, the output of its background jobs is discarded instead.
# $1: the descriptor to copy to. Only in mode hold does the wrapper wait for the copy, because sshd frees a session when its program exits.
_lh_copy() {
  exec 7<&0 >&"$1" 5>&-
  [ "$_lh_mode" = hold ] || exec 6> /dev/null
  {
    exec <&7
    read -r _lh_pid
    LC_ALL=C dd bs=65536 2>&6 || [ -d "/proc/$_lh_pid" ] || kill -0 "$_lh_pid" || dd bs=65536 of=/dev/null
  } &
}

exec 3>&2 2> /dev/null
_lh_read_boot
trap '_lh_received=1' URG
_lh_mark ready $$ "$_lh_boot/$_lh_init"
[ "$_lh_session" = stay ] || ! command -v setsid > /dev/null || set -- setsid "$@"
command -v dd > /dev/null || _lh_mode=direct
if [ "$_lh_mode" = direct ]; then
  _lh_run "$@"
  exit
fi

trap '' HUP INT QUIT TERM USR1 USR2 PIPE
exec 4>&1
_lh_report=$(
  exec 6>&1
  { { _lh_run "$@" 3>&1 >&5; echo "$? status" >&6; } | _lh_copy 3; } 5>&1 | _lh_copy 4
)
_lh_status=125 _lh_bytes=0
for _lh_word in $_lh_report; do
  [ "$_lh_word" != status ] || _lh_status=$_lh_number
  [ "$_lh_word" != bytes ] || _lh_bytes=$((_lh_bytes + _lh_number))
  _lh_number=$_lh_word
done

# Less than this fits in the buffers on the way. The client confirms more with URG.
if [ "$_lh_mode" = hold ] && [ "$_lh_bytes" -gt 250000 ]; then
  trap - HUP TERM
  sleep 3600 3>&- 4>&- > /dev/null &
  trap 'kill -KILL $!' URG
  [ -z "$_lh_received" ] || kill -KILL $!
  wait $!
fi
exit "$_lh_status"
