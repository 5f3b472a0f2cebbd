# shellcheck shell=sh
# What a shell that waits for a command can learn about its box, without any program.

# Survives signals, and notes those with which a box ends its processes. A container's first process sends URG before TERM.
_lh_watch_box() {
  _lh_signalled='' _lh_ending=''
  trap : INT QUIT USR1 USR2 PIPE
  trap '_lh_signalled=1' HUP TERM
  trap '_lh_ending=1' URG
}

_lh_box_is_ending() {
  [ -n "$_lh_signalled" ] && { [ -n "$_lh_ending" ] || [ "$(systemctl is-system-running)" = stopping ]; }
} 2> /dev/null

# Sets _lh_boot and _lh_init, the start time of the first process. One of them changes when the box restarts.
_lh_read_boot() {
  _lh_boot='' _lh_init=''
  read -r _lh_boot < /proc/sys/kernel/random/boot_id
  read -r _lh_init < /proc/1/stat
  # shellcheck disable=SC2086
  set -- ${_lh_init##*") "}
  _lh_init=${20}
} 2> /dev/null
