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

# Prints the name of each file that those processes have open for writing, and a NUL. Fails if that cannot be known.
open_files() {
  members=$(session_processes) || return
  printf '%s\n' "$members" | while read -r member _; do
    readlink "/proc/$member/cwd" > /dev/null || ! read_process "$member" || [ "$stat_state" = Z ] || exit
    for descriptor in "/proc/$member"/fd/*; do
      [ -f "$descriptor" ] && { read -r _ && read -r _ flags; } < "/proc/$member/fdinfo/${descriptor##*/}" || continue
      case $flags in *[123567]) readlink "$descriptor" && printf '\0' ;; esac
    done
    true
  done
} 2> /dev/null
