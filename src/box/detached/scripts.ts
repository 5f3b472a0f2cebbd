/**
 * The scripts that run and read a detached command. Its folder holds `about`, `purpose`, `folder`, `pid`, `init`, `began`, the output in numbered segments `out.N`, and at the
 * end `status`. Variables have private names wherever the command would inherit them.
 */
import { lookUpCommand } from '../../lib/shell-lookup.ts'
import { shellScript } from '../../lib/shell-script.ts'
import { quote } from '../../lib/shell-variables.ts'
import { turnFunctions } from '../turns.ts'

const locate = shellScript('./locate.sh', import.meta.url)
const processes = shellScript('./processes.sh', import.meta.url)
const supervisor = shellScript('./supervise.sh', import.meta.url)

export const busyStatus = 75
export const unwritableStatus = 73

/**
 * Arguments: the places, the lines for `about` and `purpose`, `setsid` or `stay`, `synced` or `unsynced`, the id of the command that may be
 * replaced or `any`, and the command. Stdin reaches the command through a pipe, never a file.
 * The previous command's processes get a second to end. Its output writer may add a file during the deletion, which is then repeated.
 * Version 0.11 finds an SSH box's command through a link in /tmp, and so starts no second one beside it.
 * A shell makes background commands ignore SIGINT and SIGQUIT, which GNU env can undo.
 */
export const startScript = `${locate}
_lh_about=$1 _lh_purpose=$2 _lh_session=$3 _lh_tree=$4 _lh_replaced=$5
shift 5
${lookUpCommand}
_lh_input=$(cat; echo .)
${turnFunctions}
_lh_take_turn "$_lh_place-start" || exit ${unwritableStatus}
_lh_find_job
! (
${processes}
job_keeps_running || exit
{ read -r _ program job < "$_lh_job/about" && read -r began < "$_lh_job/began"; } 2> /dev/null || exit 0
echo "running \${job:-$program} $(($(date +%s) - began))" >&2
true
) || exit ${busyStatus}
[ "$_lh_replaced" = any ] || [ ! -s "$_lh_job/about" ] || { read -r _lh_id _lh_name < "$_lh_job/about"; [ "$_lh_id" = "$_lh_replaced" ]; } || exit ${busyStatus}
[ "$_lh_tree" = unsynced ] && _lh_find_uncollected || _lh_name=''
if _lh_find_first_job && [ "$_lh_began" = "$_lh_job/began" ]; then
  { [ -n "$_lh_stored" ] && mv "$_lh_began" "$_lh_stored.first" 2> /dev/null; } || mv "$_lh_began" "$_lh_place.first" || exit ${unwritableStatus}
fi
_lh_delete_job() { rm -rf \${_lh_stored:+"$_lh_stored"} "$_lh_place"; }
_lh_make_job() {
  _lh_job=$_lh_stored
  [ -n "$_lh_job" ] && mkdir -p -m 700 "$_lh_job" 2> /dev/null && return
  _lh_job=$_lh_place
  mkdir -m 700 "$_lh_job"
}
{ _lh_delete_job 2> /dev/null || _lh_delete_job; } && _lh_make_job && (
  pwd -P | cat > "$_lh_job/folder" && cd "$_lh_job" && touch out.0 whole && echo | cat > status.new && echo | cat > pid && echo | cat > init && date +%s > began &&
    { [ -z "$_lh_name" ] || echo "$_lh_name" | cat > uncollected; } &&
    printf '%s\\n' "$_lh_purpose" | cat > purpose && echo "$_lh_about" | cat > about
) || { _lh_delete_job; exit ${unwritableStatus}; }
[ "$_lh_job" != "/var$_lh_place" ] || ln -s "$_lh_job" "$_lh_place" 2> /dev/null
set -- /bin/sh -c ${quote(supervisor)} leasehold "$_lh_job" "$@"
! env --default-signal=INT,QUIT true 2> /dev/null || set -- env --default-signal=INT,QUIT "$@"
[ "$_lh_session" = stay ] || ! command -v setsid > /dev/null || set -- setsid "$@"
[ "$(
  exec 2> /dev/null
  printf %s "\${_lh_input%.}" | "$@" &
)" = started ]`

/**
 * Arguments: the places, a segment, an offset in it or `none`, and how many tenths of a second to wait for news. Prints nothing if there
 * is no command. Otherwise it prints one line of facts and the rest of that segment, or of the oldest that is left. The state is read
 * first, so that `ended` comes with all the output. A background process may keep the output open, so that is awaited only briefly.
 */
export const readScript = `${locate}
${processes}
segment=$1 offset=$2 tenths=$3
[ -s "$_lh_job/about" ] || exit 0
cd "$_lh_job" || exit
while [ "$tenths" -gt 0 ] && [ ! -s status ] && _lh_alive && [ -e "out.$segment" ] && [ ! -e "out.$((segment + 1))" ]; do
  [ "$offset" = none ] || [ $(($(wc -c < "out.$segment"))) -le "$offset" ] || break
  sleep 0.2 || sleep 1
  tenths=$((tenths - 2))
done
for _ in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do [ -s status ] && _lh_alive && sleep 0.1 || break; done
if _lh_alive; then state='running 0 0'; else state='lost 0 0'; fi
notes=-
[ ! -e dropped ] || notes=dropped
[ ! -e replaced ] || notes=$notes,replaced
[ ! -e reported ] || notes=$notes,reported
! _lh_is_server || notes=$notes,server
[ -z "$_lh_pid" ] || [ "$_lh_then" = "$_lh_boot" ] || notes=$notes,restarted
[ ! -s status ] || state="ended $(cat status)"
[ "$state" != 'running 0 0' ] && ! job_keeps_running || notes=$notes,running
newest=0
for file in out.*; do [ "\${file#out.}" -le "$newest" ] || newest=\${file#out.}; done
while [ "$segment" -lt "$newest" ] && [ ! -e "out.$segment" ]; do
  segment=$((segment + 1))
  [ "$offset" = none ] || offset=0
done
[ "$segment" -le "$newest" ] || segment=$newest
{
  echo "$state $segment $newest $notes $(cat about)"
  [ "$offset" = none ] || tail -c "+$((offset + 1))"
} < "out.$segment"`

/** Arguments: the places, the command's id, and `take` or `undo`. Prints `first` only once for each command. */
export const onceScript = `${locate}
read -r id _ < "$_lh_job/about" && [ "$id" = "$1" ] || exit 0
if [ "$2" = undo ]; then rmdir "$_lh_job/reported"; elif mkdir "$_lh_job/reported" 2> /dev/null; then printf first; fi`

/**
 * Arguments: the places, the seconds between SIGTERM and SIGKILL, and `replace` or `stop`. A replacement is noted first, so that no
 * follower takes the status for the end of the lease's work. Prints `killed` once the process group and the rest of its session are gone.
 * A pid can be reused, so the supervisor must name the folder. SIGKILL also ends the supervisor, so this writes the status instead.
 */
export const killScript = `${locate}
${processes}
[ "$2" != replace ] || touch "$_lh_job/superseded" 2> /dev/null
group=''
if _lh_alive && { names_folder "$_lh_pid" || ! names_folder $$; }; then
  group=$_lh_pid
  kill -0 "-$group" 2> /dev/null || group=$({ cut -d ' ' -f 5 "/proc/$group/stat" || ps -o pgid= -p "$group"; } 2> /dev/null | tr -d ' ')
  [ "\${group:-0}" -gt 1 ] || { echo 'its process group is unknown' >&2; exit 1; }
fi
is_running() { { [ -n "$group" ] && kill -0 "-$group"; } || session_processes > /dev/null; } 2> /dev/null
is_running || exit 0
signal_all() {
  members=$(session_processes | while read -r member _; do read_process "$member" && [ "$stat_group" != "$group" ] && echo "$member"; done)
  kill "-$1" \${group:+"-$group"} $members
} 2> /dev/null
gone_within() {
  end=$(($(date +%s) + $1))
  while is_running; do
    [ "$(date +%s)" -le "$end" ] || return 1
    sleep 0.05 2> /dev/null || sleep 1
  done
}
cd "$_lh_job" || exit
signal_all TERM
if ! gone_within "$1"; then
  signal_all KILL
  gone_within 5 || { echo 'a process is still running after SIGKILL' >&2; exit 1; }
fi
now=$(date +%s)
[ -s status ] || { echo "137 $((now - $(cat began || echo "$now")))" 1<> status.new && mv status.new status; } 2> /dev/null
printf killed`
