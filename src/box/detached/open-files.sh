# shellcheck shell=sh disable=SC2015,SC2154,SC3013
# Finds the files that are being written. It needs processes.sh.

# Fails unless the job's session is known, and all its processes can be read.
session_is_readable() {
  members=$(session_processes) || return
  printf '%s\n' "$members" | while read -r member _; do
    readlink "/proc/$member/cwd" > /dev/null || ! read_process "$member" || [ "$stat_state" = Z ] || exit
  done
} 2> /dev/null

# $1: a process id. $2: the kind of access to the box. The /proc of a process box may show the host's processes too.
is_in_box() {
  case $2 in namespace | session) ;; *) return 0 ;; esac
  [ "$2" = namespace ] && [ "/proc/$1/ns/pid" -ef /proc/self/ns/pid ] && return
  tr '\0' '\n' < "/proc/$1/environ" | grep -qxF "LEASEHOLD_ATTEMPT=$LEASEHOLD_ATTEMPT"
}

# Prints each file that a readable process of the box has open for writing, and then that process. A line break and a NUL end each.
# $1: as for `is_in_box`.
open_files() {
  command -v readlink > /dev/null || { echo 'the box has no readlink' >&2; return 1; }
  for descriptor in /proc/[0-9]*/fd/*; do
    [ -f "$descriptor" ] || continue
    writer=${descriptor#/proc/}
    writer=${writer%%/*}
    { read -r _ && read -r _ flags; } < "/proc/$writer/fdinfo/${descriptor##*/}" || continue
    case $flags in *[123567]) ;; *) continue ;; esac
    is_in_box "$writer" "$1" && read_process "$writer" && readlink "$descriptor" && printf '\0%s (process %s)\n\0' "$stat_name" "$writer"
  done 2> /dev/null
  return 0
}
