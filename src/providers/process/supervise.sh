# shellcheck shell=sh
# Stays outside the namespace as the command's parent, and survives signals to the process group, so that the command's status is never
# lost. Arguments: the caller's user and group ids, the options of unshare for a /proc of the box's own, enter.sh, and the command.
trap : INT QUIT TERM HUP USR1 USR2
# The shell's own stderr is closed to notices such as "Killed".
exec 5>&2 2> /dev/null
# shellcheck disable=SC2016,SC2086
(
  _lh_user=$1 _lh_group=$2 _lh_proc=$3
  shift 3
  set -- /bin/sh -c 'eval "$_lh_exports"; unset _lh_exports; exec /bin/sh "$@"' leasehold "$@"
  [ "$(id -u)" = "$_lh_user" ] || set -- unshare --map-user="$_lh_user" --map-group="$_lh_group" -- "$@"
  ! unshare $_lh_proc true || set -- unshare $_lh_proc -- "$@"
  exec "$@" 2>&5 5>&-
)
status=$?

# A removal, a wipe and the guard each leave a file before they signal the box's processes. The backstop does so at its deadline.
is_alive() {
  [ ! -e "$1/closing" ] && [ ! -e "$1/ending" ] && [ -e "$1/init" ] || return
  [ -r "$1/deadline" ] || return 0
  # A new shell reads them, because read never returns in BusyBox 1.38 after a trapped signal.
  /bin/sh -c 'read -r deadline < "$0" || exit 0; read -r up _ < /proc/uptime; [ "${up%.*}${up#*.}" -lt "$deadline" ]' "$1/deadline"
}
if is_alive "${4%/*}"; then echo alive >&6; fi
exit "$status"
