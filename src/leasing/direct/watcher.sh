# shellcheck shell=sh
# Sleeps until a machine of one backend is due, and then runs a pass. Its arguments: its folder, its token, the main watcher's folder,
# Leasehold's launcher, and the pass's arguments.
# Standard input and output are the two ends of its named pipe, and each line there wakes it.
folder=$1 token=$2 main=$3 launcher=$4
shift 4
trap 'kill 0' EXIT
while sleep 30 && echo; do :; done &
exec > /dev/null
retry_at=0 pause=60
while read -r _ && read -r owner < "$folder/owner" && [ "$owner" = "$token" ]; do
  read -r due < "$folder/due" || continue
  now=$(date +%s)
  if [ "$now" -lt "$due" ] || [ "$now" -lt "$retry_at" ]; then continue; fi
  # A spare need not ask while the main watcher has neither failed nor missed its own time.
  if [ ! -s "$main/last-pass" ] && [ -f "$main/due" ] && read -r due < "$main/due" && [ "$now" -lt "$due" ]; then continue; fi
  if [ ! -f "$launcher" ] && ! launcher=$(command -v leasehold); then
    echo 'Leasehold is no longer installed' > "$folder/last-pass"
    exit
  fi
  if /bin/sh "$launcher" "$@" < /dev/null > "$folder/output" 2>&1; then
    pause=60
    continue
  fi
  # A successor has other credentials, so this failure is not its own.
  read -r owner < "$folder/owner" && [ "$owner" = "$token" ] || exit
  [ -s "$folder/output" ] || echo 'the pass was killed' > "$folder/output"
  mv -f "$folder/output" "$folder/last-pass"
  # A credential plugin may open a browser at each try.
  retry_at=$(($(date +%s) + pause))
  pause=$((pause < 10800 ? pause * 2 : 21600))
done
