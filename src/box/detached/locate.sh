# shellcheck shell=sh
# Finds the folder of the detached command. $1 and $2 are its two possible places. If the box has a place that outlasts a reboot, it is $3.
. ../../lib/remote/box-state.sh
_lh_place=$1 _lh_stored=$3
[ -d "$1" ] || { [ ! -d "$2" ] && [ -w "${1%/*}" ]; } || _lh_place=$2
shift 3
_lh_find_job() {
  _lh_job=$_lh_place
  [ -d "$_lh_place" ] || [ ! -d "$_lh_stored" ] || _lh_job=$_lh_stored
}
_lh_find_job
_lh_read_boot

# A process id counts only until the box restarts. Version 0.2 wrote no file `init`.
_lh_alive() {
  read -r _lh_pid _lh_then < "$_lh_job/pid" || return
  if read -r _lh_first < "$_lh_job/init" && [ "$_lh_first" != "$_lh_init" ]; then _lh_then=earlier; fi
  [ "$_lh_then" = "$_lh_boot" ] && kill -0 "$_lh_pid"
} 2> /dev/null

_lh_is_server() {
  read -r _lh_declared < "$_lh_job/purpose" || return
  case $_lh_declared in '{"role":"server"'*) return 0 ;; esac
  return 1
} 2> /dev/null

# Sets `_lh_began` to the file that was written when the box's first job began, or fails. That file outlives the job's folder.
_lh_find_first_job() {
  for _lh_began in ${_lh_stored:+"$_lh_stored.first"} "$_lh_place.first"; do [ ! -f "$_lh_began" ] || return 0; done
  _lh_began=$_lh_job/began
  [ -f "$_lh_began" ] && ! _lh_is_server
}

# Sets `_lh_name` to the job that has not been collected, or fails. A server may have taken over that name from the job before it.
_lh_find_uncollected() {
  read -r _lh_id _lh_program _lh_name < "$_lh_job/about" && [ ! -e "$_lh_job/collected.$_lh_id" ] || return
  _lh_name=${_lh_name:-$_lh_program}
  ! _lh_is_server || read -r _lh_name < "$_lh_job/uncollected"
} 2> /dev/null
