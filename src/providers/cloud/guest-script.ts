/** The service that runs as root on a cloud machine. It polls the machine's tags, installs a granted key, and ends the machine when due. */
import { denyingWords } from '../../model/labels/keep.ts'
import { explicitKeepPattern, requestedKeepLabels } from '../../model/keeping/explicit-label.ts'
import { guardFiles } from '../../model/direct/guard-files.ts'
import { guestTag } from './guest-tags.ts'

/** Holds the cloud's scripts `read-tags`, `read-id` and `self-delete`. */
export const scriptFolder = '/usr/local/lib/leasehold'

/** A new tag takes time to reach the machine, and tags are not read atomically. The machine ends only after this many polls in a row say so. */
const confirmations = 8

/** The shell commands that differ between operating systems. */
export interface GuestSystem {
  /** Sets `up` to the seconds on a monotonic clock. */
  readUptime: string
  /** Takes a time limit in seconds and a command, like `timeout`. */
  timeout: string
}

const linux: GuestSystem = { readUptime: 'read -r up _ < /proc/uptime', timeout: 'timeout' }

/**
 * `age_of VALUE` sets `age` to the seconds of uptime since VALUE was first seen, summed over reboots. The wall clock is never read.
 * No decision needs a write to the disk, which may be full. The count is in memory, and in systemd's runtime folder for the next process.
 * `save FILE TEXT` replaces a whole file or nothing, so a count that could not be saved is too low after a reboot, and never too high.
 * `look` fails unless all tags were read and they are this machine's own.
 */
const common = ({ readUptime, timeout }: GuestSystem): string => `
set -f
LC_ALL=C
state=\${STATE_DIRECTORY:?} bin=\${0%/*} poll=\${LEASEHOLD_POLL_SECONDS:-15}
seen='' age=0 counted='' since='' boot='' said='' votes=0
runtime=\${RUNTIME_DIRECTORY:-$state}
for file in "$state/age" "$runtime/age"; do [ ! -f "$file" ] || read -r seen age since < "$file"; done
case $age in '' | *[!0-9]*) age=0 ;; esac
say() {
  [ "$1" = "$said" ] || printf 'leasehold: %s\\n' "$1"
  said=$1
}
save() {
  { printf '%s\\n' "$2" > "$1.new" && mv -f "$1.new" "$1"; } 2> /dev/null
}
tag() {
  printf '%s\\n' "$tags" | sed -n "s/^$1=//p"
}
age_of() {
  ${readUptime}
  up=\${up%.*}
  if [ "$1" = "$seen" ]; then age=$((age + up - \${counted:-$up})); else seen=$1 age=0; fi
  counted=$up
  save "$state/age" "$seen $age $boot/$up"
  [ "$runtime" = "$state" ] || save "$runtime/age" "$seen $age $boot/$up"
}
look() {
  why='unarmed: the tags cannot be read'
  tags=$(${timeout} 60 sh -e "$bin/read-tags") || return 1
  owner=$(tag ${guestTag.machine})
  [ -n "$owner" ] && [ -s "$bin/read-id" ] || return 0
  id=$(${timeout} 60 sh -e "$bin/read-id") || return 1
  why="unarmed: this machine is a copy of $owner"
  [ "$id" = "$owner" ]
}`

/** `labelled` succeeds if the machine has an explicit keep label that its create did not ask for, or if counting them fails. */
const labelled = `
labelled() {
  kept=$(printf '%s\\n' "$tags" | grep -iE '${explicitKeepPattern}' | grep -civE '^[^=]*= *(${[...denyingWords].join('|')}) *$')
  asked=$(tag ${requestedKeepLabels})
  case $asked in '' | *[!0-9]*) asked=0 ;; esac
  ! [ "$kept" -le "$asked" ]
}`

const backstop = `${labelled}
due() {
  why='unarmed: there is no backstop tag'
  newest=$(printf '%s\\n' "$tags" | sed -n 's/^${guestTag.backstop}\\([0-9][0-9]*=\\)/\\1/p' | sort -n | tail -n 1)
  lifetime=\${newest#*=}
  lifetime=\${lifetime%%-*}
  case $lifetime in '' | *[!0-9]* | ???????????*) return 1 ;; esac
  age_of "$newest"
  why=armed
  [ "$age" -gt "$lifetime" ] || return 1
  why='kept by a label'
  ! labelled && why='the backstop has expired'
}`

/**
 * Gives the guard the tags as the text of a labels file, so that every kind of box decides by the same code. Only `backend test` reads the
 * saved copy. An explicit keep label that the create did not ask for counts as `keep=true`.
 */
const guarded = (guard: string, provider: string): string => `${guard}${labelled}
due() {
  why='unarmed: there is no clock tag'
  clock=$(tag ${guestTag.clock})
  case $clock in '' | 0* | *[!0-9]* | ?????????????*) return 1 ;; esac
  age_of "$clock"
  read -r boot < /proc/sys/kernel/random/boot_id
  labels=$(
    printf 'clock %s %s\\n' "$boot" $((clock + age - up - 1))
    printf '%s\\n' "$tags" | grep -E '^(leasehold|provider|keep|state|expires_at)='
    ! labelled || echo keep=true
    echo end
  )
  save "$state/${guardFiles.labels}" "$labels"
  why=$(printf '%s\\n' "$labels" | {
    lh_here=${provider}
    lh_read && lh_whole=1
    lh_judge && printf %s "$lh_why" && exit
    printf %s "$lh_status"
    exit 1
  })
}`

/** Polls every second until the first key arrives, because its holder is waiting. */
const granted = (user: string): string => `
grant() {
  key=$(printf '%s\\n' "$tags" | sort | sed -n 's/^${guestTag.key}[0-9]*=//p' | tr -d '\\n')
  [ -n "$key" ] && [ "$key" != "$(cat "$state/key" 2> /dev/null)" ] || return 0
  printf '%s\\n' "$key" | runuser -u ${user} -- sh -c 'umask 077 && mkdir -p ~/.ssh && cat > ~/.ssh/authorized_keys' &&
    printf '%s' "$key" > "$state/key"
}
pause() {
  waited=0
  until [ -s "$state/key" ] || [ "$waited" -ge "$poll" ]; do
    sleep 1
    waited=$((waited + 1))
    look && grant
  done
  sleep $((poll - waited))
}`

const ungranted = `
grant() { :; }
pause() { sleep "$poll"; }`

const loop = ({ timeout }: GuestSystem): string => `
while :; do
  if look && { grant; due; }; then votes=$((votes + 1)); else votes=0; fi
  say "$why"
  [ "$votes" -lt ${confirmations} ] || ${timeout} 120 sh -e "$bin/self-delete"
  pause
done
`

/** One run of a timer. The time since the previous run counts if that was in the same boot. The second read catches a late heartbeat. */
const once = `
read -r boot < /proc/sys/kernel/random/boot_id
[ "\${since%/*}" != "$boot" ] || counted=\${since#*/}
if look && due && look && due; then
  say "deleting this machine: $why"
  timeout 60 sh -e "$bin/self-delete" && exit
  why='unarmed: the machine could not delete itself'
fi
say "$why"
timeout 30 sh -e "$bin/report" "$why" || true
`

/** The guard for a cloud whose tags are read atomically and without delay. */
export const timedGuardScript = (guard: string, provider: string): string => common(linux) + guarded(guard, provider) + once

export interface GuestRole {
  /** The account that receives a granted key; null if the machine was created with its holder's key. */
  grantTo: string | null
  /** Of a direct box; null for a brokered one, which obeys its backstop. */
  direct: { guard: string; provider: string } | null
}

/** Granted keys and the guard need Linux. The backstop runs on any `system`. */
export const guestScript = ({ grantTo, direct }: GuestRole, system = linux): string =>
  common(system) +
  (direct ? guarded(direct.guard, direct.provider) : backstop) +
  (grantTo === null ? ungranted : granted(grantTo)) +
  loop(system)
