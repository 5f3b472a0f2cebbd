# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# Finds the processes that a detached command has started in its session. It needs locate.sh.

# The supervisor has the command's folder among its arguments, as these scripts do.
names_folder() {
  case $({ tr '\0' ' ' < "/proc/$1/cmdline" || ps -ww -o command= -p "$1"; } 2> /dev/null) in *"$_lh_job"* | *"$_lh_place"*) return 0 ;; esac
  return 1
}

# $1: a process id. Sets its name, state, process group and session.
read_process() {
  read -r stat_line < "/proc/$1/stat" || return
  stat_name=${stat_line#*(}
  stat_name=${stat_name%") "*}
  # shellcheck disable=SC2086
  set -- ${stat_line##*") "}
  stat_state=$1 stat_group=$3 stat_session=$4
}

# The supervisor's id names the session only in the same boot, and until a later process has that id.
is_own_session() {
  _lh_pid='' _lh_then=earlier
  _lh_alive
  [ "${_lh_pid:-0}" -gt 1 ] && [ "$_lh_then" = "$_lh_boot" ] || return
  ! read_process "$_lh_pid" || [ "$stat_state" = Z ] || names_folder "$_lh_pid"
}

# $1: a session's leader. Prints the id and the name of each other member, and fails if there is none. A supervisor's output writers,
# which run in the command's folder, are left out.
# shellcheck disable=SC3013
session_members() {
  found=1
  for member in /proc/[0-9]*; do
    member=${member#/proc/}
    read_process "$member" || continue
    [ "$stat_session" = "$1" ] && [ "$stat_state" != Z ] && [ "$member" != "$1" ] || continue
    [ "/proc/$member/cwd" -ef "$_lh_job" ] && continue
    printf '%s %s\n' "$member" "$stat_name"
    found=0
  done
  return "$found"
} 2> /dev/null

session_processes() { is_own_session && session_members "$_lh_pid"; } 2> /dev/null

# Whether the job is running: its supervisor awaits the command, or a process of its session is left.
job_runs() {
  [ ! -s "$_lh_job/status" ] && _lh_alive && return
  session_processes > /dev/null
} 2> /dev/null

# Waits for up to $1 tenths of a second while a test succeeds.
wait_while() {
  tenths=$1
  shift
  while "$@"; do
    [ "$tenths" -gt 0 ] || return
    sleep 0.1 || { sleep 1; tenths=$((tenths - 9)); }
    tenths=$((tenths - 1))
  done
} 2> /dev/null

# Like `job_runs`, but a helper process that ends a moment after the command gets a second.
job_keeps_running() { ! wait_while 10 job_runs; }
