/** The shell scripts of a direct box. The rules in `scripts.ts` apply to these too. */
import { outputFolder } from '../../lib/docker/output-folder.ts'
import { guardFiles, guardProbe } from '../../model/direct/guard-files.ts'
import { firstProcess } from '../cloud/first-process.ts'
import { guardFolder, providerName } from './words.ts'

const labels = `${guardFolder}/${guardFiles.labels}`
const status = `${guardFolder}/${guardFiles.status}`

/** `put_labels NOW LINES`. The first line is that of `clockLine`, made in the box because only the box knows its host's uptime. */
const putLabels = `
put_labels() {
  read -r boot < /proc/sys/kernel/random/boot_id && read -r up _ < /proc/uptime || return 1
  umask 022
  printf 'clock %s %s\\n%s' "$boot" $(($1 - \${up%.*} - 1)) "$2" > "${labels}.$$" && mv -f "${labels}.$$" ${labels}
}`

/**
 * First process of a direct box. `$1`: the time in unix seconds; `$2`: the seconds between TERM and its end; `$3`: its first labels. It writes them itself, so that
 * the guard is armed even if the box's creator dies right after the start. A container that is started again keeps the labels that it had.
 * Labels that were written while it was stopped begin with `clock start NOW`, and count from this start.
 */
export const guardedScript = (guard: string): string =>
  firstProcess(`${guard}${putLabels}
if [ ! -e ${labels} ] && [ ! -e ${status} ]; then
  put_labels "$1" "$3" && sleep 0 && command -v rm > /dev/null || exit 1
elif read -r _ boot written < ${labels} && [ "$boot" = start ]; then
  lines=$({ read -r _ && while IFS= read -r line; do printf '%s\\n' "$line"; done && echo .; } < ${labels})
  put_labels "$written" "\${lines%.}" || exit 1
fi
trap 'woken=1' HUP
while woken='' && [ -z "$ending" ] && lh_guard ${guardFolder} ${providerName}; do
  sleep "$lh_wait" &
  sleeper=$!
  [ -z "$woken$ending" ] && wait "$sleeper"
  case $? in
    0) ;;
    126 | 127)
      lh_say 'unarmed its guard cannot run sleep'
      # Its input is open and never written: this waits for a signal without any program.
      read -r _
      ;;
    *) kill -KILL "$sleeper" && wait "$sleeper" ;;
  esac
done
`)

/** Lets a user other than root store detached output on the guard's volume. After a failure, the output goes to /tmp. */
export const outputFolderScript = `
[ -d ${outputFolder} ] || mkdir -m 1777 ${outputFolder}
`

/** Waits for the guard's first report, so that a box is never handed out before it. */
export const reportedScript = `
until [ -s ${status} ]; do
  sleep 0.05 || sleep 1 || exit 1
done
`

/** Prints the labels and the status, each with a NUL after it. It needs no program, because an image may lack `cat`. */
export const showScript = `
for file in ${labels} ${status}; do
  [ -f $file ] && [ ! -h $file ] || exit 1
  while IFS= read -r line; do printf '%s\\n' "$line"; done < $file
  printf '%s\\0' "$line"
done
`

/** The exit status of `relabelScript` for a box that its guard is ending. */
export const endingStatus = 9

/** Moves the labels, wakes the guard and prints its status. `$1`: the time in unix seconds; `$2`: the labels; `$3`: if set, the guard must answer. */
export const relabelScript = `${putLabels}
stays() {
  tries=0
  while [ -e ${guardFolder}/${guardFiles.ending} ]; do
    read -r word _ < ${status} && [ "$word" = ended ] && exit ${endingStatus}
    tries=$((tries + 1))
    [ "$tries" -le 100 ] || exit 1
    sleep 0.05 || sleep 1
  done
}
stays
put_labels "$1" "$2" || exit 1
stays
says() {
  read -r line < ${status} && [ "$line" = "$1" ]
}
if [ -n "$3" ] && says armed; then echo '${guardProbe.asked}' 1<> ${status}; fi
kill -HUP 1 || exit 1
polls=0
while says '${guardProbe.asked}'; do
  sleep ${guardProbe.pollMs / 1000} || { sleep 1; polls=$((polls + 199)); }
  polls=$((polls + 1))
  [ "$polls" -lt ${guardProbe.polls} ] || echo '${guardProbe.unanswered}' 1<> ${status} || exit 1
  # A signal that comes just before the guard waits does not wake it.
  [ $((polls % 100)) != 0 ] || kill -HUP 1
done
! read -r word _ < ${status} || echo "$word"
`
