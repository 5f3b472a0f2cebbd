# shellcheck shell=sh
# Runs a detached command, and stores its output and status. Arguments: its folder, and the command. It outlives the signals that the
# command sends to its own process group.
. ../../lib/remote/box-state.sh
_lh_job=$1
shift

# The status overwrites a reserved block, so it fits on a full disk. A command that the box's shutdown ended has none.
_lh_run() {
  _lh_watch_box
  _lh_began=$(date +%s)
  (exec "$@") 2>&1
  _lh_status=$?
  ! _lh_box_is_ending || return
  # In the command's folder, this shell does not count as a process that the command has left.
  cd "$_lh_job" || return
  echo "$_lh_status $(($(date +%s) - _lh_began))" 1<> "$_lh_job/status.new" && mv "$_lh_job/status.new" "$_lh_job/status"
}

# Output that cannot be written, as on a full disk, is dropped, so that the command neither blocks nor gets SIGPIPE. A rename notes that,
# because it needs no space.
_lh_note_drop() { [ ! -e whole ] || mv whole dropped; }
_lh_append() {
  cat && return
  _lh_note_drop
  while cat; [ $? = 1 ]; do :; done
  return 1
}

# dd passes on each read at once, unlike head. It gets a pipe by name, because that of Rust coreutils may buffer or truncate its stdout.
# A segment has 4 to 5 MB, and four are kept. If dd fails, the last one takes the rest.
_lh_store() {
  cd "$_lh_job" || exit
  segment=0 size=0
  while :; do
    if ! true >> "out.$segment"; then
      [ "$(dd bs=32000 count=1 | wc -c)" -gt 0 ] || break
      _lh_note_drop
    elif dd bs=32000 count=31 of=/dev/fd/1 | _lh_append >> "out.$segment"; then
      before=$size size=$(($(wc -c < "out.$segment")))
      [ "$size" != "$before" ] || break
      [ "$size" -ge 4000000 ] || continue
      segment=$((segment + 1)) size=0
      rm -f "out.$((segment - 4))"
    fi
  done
  _lh_append >> "out.$segment" || cat
}

_lh_read_boot
echo "$_lh_init" 1<> "$_lh_job/init" && echo "$$ $_lh_boot" 1<> "$_lh_job/pid" || exit
# The output writer must inherit this, because the command may signal it before it could set its own trap.
# _lh_watch_box undoes it for the command.
trap '' HUP INT QUIT TERM
echo started
exec > /dev/null
_lh_run "$@" | _lh_store
