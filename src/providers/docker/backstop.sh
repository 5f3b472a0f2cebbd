# shellcheck shell=sh disable=SC2154
# The backstop of a brokered box, inside `firstProcess`. $1: the lifetime in seconds. A moved deadline is written to a file in memory, in
# seconds since boot, and announced by HUP. A copy in unix seconds outlives a restart of the container or its host.
saved=/.leasehold-guard/expiry
read_boot_time() {
  while read -r key booted _ && [ "$key" != btime ]; do :; done < /proc/stat
}
is_number() {
  case $1 in '' | 0* | *[!0-9]* | ?????????????*) return 1 ;; esac
}
look
read_boot_time
deadline=$((now + $1))
if [ -f $saved ] && read -r written < $saved && is_number "$written"; then deadline=$((written - booted)); fi
while :; do
  if read -r written < /.leasehold/deadline && is_number "$written"; then deadline=$written; fi
  read_boot_time
  if [ ! -e $saved ] || [ -f $saved ]; then echo $((deadline + booted)) 1<> $saved; fi
  look
  left=$((deadline - now))
  if [ -n "$ending" ] || [ "$left" -le 0 ]; then break; fi
  # At most a minute: this clock goes on while the machine is suspended, and a sleep does not.
  [ "$left" -le 60 ] || left=60
  sleep "$left" &
  sleeper=$!
  wait "$sleeper"
  case $? in
    0) ;;
    # The image has no sleep. A box without a backstop must not run.
    [1-9] | [1-9][0-9] | 1[01]? | 12[0-7]) exit 1 ;;
    *) kill "$sleeper" ;;
  esac
done
