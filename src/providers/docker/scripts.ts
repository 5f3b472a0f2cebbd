/**
 * Shell scripts that run in a box. They are POSIX sh and are passed as arguments, because an image contains no Leasehold files. They
 * contain no box-specific values, and pass shellcheck. The image needs only `/bin/sh` and basic tools such as `sleep`.
 */
import { lookUpCommand } from '../../lib/shell-lookup.ts'
import { readProfile } from '../../lib/shell-profile.ts'
import { firstProcess } from '../cloud/first-process.ts'
import { privateFolder } from './words.ts'

/**
 * The first process of a brokered box, and its backstop. `$1`: the lifetime in seconds. A moved deadline is written to a file, in seconds
 * since boot, and announced by HUP.
 */
export const clockScript = firstProcess(`look
deadline=$((now + $1))
while :; do
  if read -r written < ${privateFolder}/deadline; then
    case $written in
      '' | *[!0-9]*) ;;
      *) deadline=$written ;;
    esac
  fi
  look
  left=$((deadline - now))
  [ -z "$ending" ] && [ "$left" -gt 0 ] || break
  # At most a minute: this clock goes on while the machine is suspended, and a sleep does not.
  [ "$left" -le 60 ] || left=60
  sleep "$left" &
  sleeper=$!
  wait "$sleeper"
  case $? in
    0) ;;
    # There is no sleep in the image: better no box than one without an end.
    [1-9] | [1-9][0-9] | 1[01]? | 12[0-7]) exit 1 ;;
    *) kill "$sleeper" ;;
  esac
done
`)

/**
 * Runs once as root after the start. Stores the commands' variables from stdin, and makes the volume writable for their user. `$1`: the
 * volume's folder. `$2`: the user. `$3`: the input's last line, so that nothing waits for the stream to close.
 */
export const furnishScript = `
umask 022
# An image that has this folder already gives it the mode that it has there.
chmod 1777 ${privateFolder} || exit 1
while IFS= read -r line && [ "$line" != "$3" ]; do
  printf '%s\\n' "$line"
done > ${privateFolder}/env.new
[ "$line" = "$3" ] || exit 1
mv ${privateFolder}/env.new ${privateFolder}/env || exit 1
[ -z "$2" ] || chown "$2" "$1"
`

/** Moves the deadline to `$1` seconds from now. `$2` is a sequence number: a request with a lower one than the last is refused. */
export const rearmScript = `
last=
read -r last < ${privateFolder}/deadline.order
case $last in
  '' | *[!0-9]* | ?????????????????*) last=0 ;;
esac
[ "$last" -le "$2" ] || exit 9
echo "$2" > ${privateFolder}/deadline.order.new && mv ${privateFolder}/deadline.order.new ${privateFolder}/deadline.order || exit 1
read -r up _ < /proc/uptime
echo $((\${up%.*} + $1)) > ${privateFolder}/deadline.new && mv ${privateFolder}/deadline.new ${privateFolder}/deadline && kill -HUP 1
`

/**
 * The wrapper of every command in a box. `$1` names the command so that a signal can find it, since it leads its own session. Its pid
 * is in the name of an empty file, because the folder has room for only 256 files with content. Variables come from a file, never from arguments.
 */
export const enterScript = `
_lh_name=$1
shift
true > "${privateFolder}/command-$_lh_name.$$" || exit 125
${readProfile}
# shellcheck disable=SC1091
. ${privateFolder}/env || exit 125
# The command's own variables take precedence over those of the box.
eval "\${_lh_exports-}"
# The Engine accepts the terminal's size only after the command has started.
[ -z "$_lh_rows" ] || stty rows "$_lh_rows" cols "$_lh_columns" 2> /dev/null
unset _lh_name _lh_exports _lh_rows _lh_columns
${lookUpCommand}
exec "$@"
`

/**
 * Sends the signal `$2` to the process group of the command named `$1`, which may still be starting. There is one `kill` and no fallback,
 * because BusyBox can deliver a signal and still report a failure.
 */
export const signalScript = `
tries=0
until for file in "${privateFolder}/command-$1".*; do [ -e "$file" ]; done; do
  tries=$((tries + 1))
  [ "$tries" -le 100 ] || exit 2
  sleep 0.05 || sleep 1
done
kill "-$2" "-\${file##*.}"
`

/** Empties the given folders without deleting them. */
export const emptyScript = `
for folder in "$@"; do
  rm -rf -- "$folder"/..?* "$folder"/.[!.]* "$folder"/*
done
`

/** Prints the files in the given in-memory folders, except the box's own unless they were modified. */
export const memoryScript = `
for folder in "$@"; do
  for file in "$folder"/..?* "$folder"/.[!.]* "$folder"/*; do
    [ ! -e "$file" ] && [ ! -h "$file" ] && continue
    case $file in
      ${privateFolder}/deadline) ;;
      ${privateFolder}/deadline.order)
        read -r order < "$file"
        case $order in
          '' | *[!0-9]*) echo "$file, which was modified" ;;
        esac
        ;;
      ${privateFolder}/env) [ ! -s "$file" ] && [ ! -h "$file" ] || echo "$file, which was modified" ;;
      *) printf '%s\\n' "$file" ;;
    esac
  done
done
`
