/**
 * The guard of a direct box stops the box by the decision table, without a coordinator or CLI. It is shell text that the provider receives
 * at creation and runs in the box's first process, instead of the backstop. Its files are described in `model/direct/guard-files.ts`.
 *
 * It never reads the wall clock. It counts from the time of the labels' last writer, so a wrong host clock stops nothing early.
 *
 * Each provider decides how a box waits and stops. Deleting a stopped box's remains needs a claim, and is done by `cleanup`.
 */
import { directTable } from '../model/direct/table.ts'
import { guardFiles } from '../model/direct/guard-files.ts'
import { anyCase, renderTable } from './table.ts'

/** Limits each wait, because a sleep pauses during a suspend, and manual label edits do not wake the guard. */
const longestWaitSeconds = 60

/**
 * Defines `lh_guard FOLDER PROVIDER`, which runs one check. It succeeds if the box stays, with the seconds until the next check in
 * `lh_wait`, and fails if the box must stop now. `lh_say STATUS` writes a status to the folder, and as one line to stdout when it changes.
 */
export const guardScript = `${renderTable(directTable)}
lh_said='' lh_whole=''
lh_say() {
  { [ -f "$lh_folder/${guardFiles.status}" ] && read -r lh_line < "$lh_folder/${guardFiles.status}" && [ "$lh_line" = "$1" ]; } ||
    { printf '%s\\n' "$1" > "$lh_folder/${guardFiles.status}.new" && mv -f "$lh_folder/${guardFiles.status}.new" "$lh_folder/${guardFiles.status}"; }
  [ "$1" = "$lh_said" ] || printf 'leasehold guard: %s\\n' "$1"
  lh_said=$1
}
# Fails unless its input is a whole file of labels.
lh_read() {
  lh_forget
  lh_ours='' lh_provider=$lh_here
  read -r lh_line lh_boot lh_offset && [ "$lh_line" = clock ] || return 1
  while IFS= read -r lh_line; do
    case $lh_line in
      leasehold=*) lh_ours=\${lh_line#*=} ;;
      provider=*) lh_provider=\${lh_line#*=} ;;
      *=*) ;;
      end)
        ! IFS= read -r lh_line && [ -z "$lh_line" ]
        return
        ;;
      *) return 1 ;;
    esac
    lh_label "\${lh_line%%=*}" "\${lh_line#*=}"
  done
  return 1
}
lh_due() {
  # Once the whole folder is gone nobody can move the labels, so those last read are final.
  if [ -d "$lh_folder" ]; then
    lh_whole=''
    [ -f "$lh_folder/${guardFiles.labels}" ] && [ ! -h "$lh_folder/${guardFiles.labels}" ] && lh_read < "$lh_folder/${guardFiles.labels}" && lh_whole=1
  fi
  lh_judge
}
# Succeeds only if the table says to delete a box with the labels last read. Each status stands if the check below it fails.
lh_judge() {
  lh_answer labels_unreadable
  lh_status="unarmed $lh_why"
  [ -n "$lh_whole" ] || return 1
  lh_status='unarmed its labels lack leasehold=true'
  case $lh_ours in
    ${anyCase(['true'])}) ;;
    *) return 1 ;;
  esac
  lh_status='unarmed its labels name another provider'
  [ "$lh_provider" = "$lh_here" ] || return 1
  lh_status='unarmed its guard has no time reference until the next heartbeat'
  case \${lh_offset#-} in
    '' | 0?* | *[!0-9]* | ?????????????*) return 1 ;;
  esac
  read -r lh_line < /proc/sys/kernel/random/boot_id && [ "$lh_line" = "$lh_boot" ] && read -r lh_up _ < /proc/uptime || return 1
  lh_decide $((\${lh_up%.*} + lh_offset))
  lh_status=armed
  [ "$lh_reason" != expiry_missing ] || lh_status="unarmed $lh_why"
  [ "$lh_action" = delete ]
}
lh_guard() {
  lh_folder=$1 lh_here=$2
  if lh_due; then
    # Announce, then look again: a touch either is seen here, or sees the announcement and does not report success.
    true > "$lh_folder/${guardFiles.ending}"
    if lh_due; then
      lh_say "ended $lh_why"
      return 1
    fi
  fi
  [ ! -e "$lh_folder/${guardFiles.ending}" ] || rm -f "$lh_folder/${guardFiles.ending}"
  lh_say "$lh_status"
  lh_wait=\${lh_left:-${longestWaitSeconds}}
  [ "$lh_wait" -le ${longestWaitSeconds} ] || lh_wait=${longestWaitSeconds}
}
`
