# shellcheck shell=sh disable=SC2016,SC2154
# Takes its turn and answers requests, until `apply`, `end` or `leave`. $1 ends each answer. The turn's folder is also the stage, and
# nothing outside it changes until the whole archive has arrived. session.ts adds the functions that transfers share.
export TZ=UTC0
for tool in tar stat find xargs head; do command -v $tool > /dev/null || { echo "no $tool" >&2; exit 127; }; done

mark=$1 state=.leasehold-tree
{ read -r checkout kind without_client client role label && read -r first_place && read -r second_place && read -r stored; } || exit
set -- "$first_place" "$second_place" "$stored"
. ../detached/locate.sh
. ./users.sh
. ../detached/open-files.sh
. ./inodes.sh

# No path contains `//`, so that ends a signature even if a name has line breaks. Functions with `exec` need a subshell.
if stat -c %s / > /dev/null 2>&1; then
  stat="stat -c '%f %s %y %n//'"
  ctimes() { xargs -0 stat -c '%z %n//'; }
  listing() { exec xargs -0 stat -c '%f %s %y %n//%z' . 2> /dev/null; }
else
  stat="stat -t '%Y-%m-%d %H:%M:%S' -f '%Xp %z %Sm %Fm %N//'"
  ctimes() { xargs -0 stat -f '%Fc %N//'; }
  listing() { exec xargs -0 stat -t '%Y-%m-%d %H:%M:%S' -f '%Xp %z %Sm %Fm %N//%Fc' . 2> /dev/null; }
fi
# These read names on stdin. Each batch of `listing` and `signatures` begins with the working folder, which shows that stat works.
signatures() { eval "xargs -0 $stat ." 2> /dev/null; }
# Some builds of BusyBox's xargs read parts of a regular file twice, so this list goes through a pipe.
existing() { cat | eval "exec xargs -0 $stat" 2> /dev/null; }
children() {
  xargs -0 sh -c 'for folder; do [ -h "$folder" ] || [ ! -d "$folder" ] || printf "%s\0" "$folder"; done' sh |
    xargs -0 sh -c '[ $# = 0 ] || find "$@" -mindepth 1 -maxdepth 1 -exec '"$stat"' {} +' sh
}
# Prints the output of a command, then a NUL, its status and its errors.
checked() {
  "$@" 2> "$errors"
  printf '\0%s ' $?
  [ ! -s "$errors" ] || head -c 500 "$errors"
}
list_open() {
  pwd -P && printf '\0' || return
  if session_is_readable; then printf 'readable\n\0'; else printf 'unreadable\n\0'; fi
  open_files remote
}
answer() {
  case $request in
    list) listing ;;
    children | ctimes) checked "$request" ;;
    names) checked xargs -0 sh -c 'exec find "$@" -mindepth 1 -maxdepth 1 -print0' sh ;;
    paths) cat > /dev/null; checked find . -name node_modules -prune -o -name .git -prune -o -type f -print0 ;;
    starts) cat > /dev/null; printf '%s\0' "$_lh_job/began" "$_lh_place"-run.[0-9]*/command | checked ctimes ;;
    open) cat > /dev/null; checked list_open ;;
    collected) cat > /dev/null; checked mkdir -p "$_lh_job/collected.$job_id" ;;
    users) cat > /dev/null; await_ending_commands; print_users ;;
    read) checked xargs -0 cat ;;
    readlink) checked xargs -0 -n 1 readlink ;;
  esac
}
reply() {
  if [ "$format" = none ]; then head -c "$size" | (answer)
  elif command -v gzip > /dev/null; then head -c "$size" | unpack | answer | (pack)
  else head -c "$size" > /dev/null; fi
  printf %s "$mark"
}
newer_than() {
  exec find . -name node_modules -prune -o -name .git -prune -o -name "$stage" -prune -o -type f -newer "$1" "$2" 2> /dev/null
}

# Each name on stdin begins with a letter for its step.
remove() {
  xargs -0 sh -c '
    files() { for entry; do case $entry in f*) printf "%s\0" "${entry#?}" ;; esac; done; }
    files "$@" | xargs -0 rm -f || exit 255
    for entry; do
      path=${entry#?}
      case $entry in
        d*) rmdir "$path" 2> /dev/null ;;
        m*) [ ! -d "$path" ] || { mkdir -p "$0/${path%/*}" && echo "*" > "$0/.gitignore" && mv "$path" "$0/$path" && printf "%s\0" "$path"; } || exit 255 ;;
      esac
    done
    exit 0' "$moved"
}

# Files get the box's time just before they move, so that they are newer than every earlier build. The lists `times.N` have them in the
# order of their times at home, and the clock ticks between two lists.
set_times() {
  group=0
  while [ -f "../times.$group" ]; do
    [ $group = 0 ] || sleep 0.01 2> /dev/null
    xargs -0 touch -c < "../times.$group" || return
    group=$((group + 1))
  done
}

# Some versions of head read ahead, so the client sends each part only after the answer to the one before.
parts() {
  while read -r bytes more && head -c "$bytes" && [ "$more" = more ]; do printf 'next%s' "$mark" >&3; done
}

# No tar reads a list of any names on every system, so the files are first collected in a folder.
save_edits() {
  rm -rf "$stage/old" && mkdir "$stage/old" &&
    TAR_OPTIONS=--no-unquote xargs -0 sh -c 'tar -cf "$0.tar" "$@" && tar -xopf "$0.tar" -C "$0"' "$stage/old" < "$stage/save" &&
    tar -cf "$stage/old.tar" -C "$stage/old" .
}

# Files from the future are set to the present. The second mark spares files that are being written.
settle_clock() {
  future=
  wait
  [ ! -s "$stage/newer" ] || future=$(newer_than "$stage/began" -print0 |
    xargs -0 sh -c '[ $# = 0 ] || { touch "$0.now"; find "$@" -newer "$0.now" -exec touch -c -r "$0" {} + -print; }' "$stage/began" 2> /dev/null)
  [ -z "$future" ] || second=$(date +%s)
  while [ "$second" != none ] && [ "$(date +%s)" = "$second" ]; do sleep 0.03 2> /dev/null || sleep 1; done
  if [ -n "$future" ] || [ "$second" != none ]; then sleep 0.02 2> /dev/null; fi
}

# The history changes first, so that no client takes its record for current after an interruption. The list changes after the deletions
# and before the new files, so that it has every sent file at any time. The files' change times follow once all are in place.
apply() {
  if ! { { parts | receive "$stage"; } 3>&1 && true > "$stage/began"; }; then
    [ -d "$stage" ] || echo 'it made no progress, so a sync from another checkout took its turn' >&2
    return 1
  fi
  [ ! -f "$stage/changes" ] || settle_clock
  # This can pause, so it comes before the check that the files are unchanged.
  [ ! -f "$stage/inodes" ] || keep_inodes
  if [ -f "$stage/save" ] && ! { { save_edits || save_edits; } 2> /dev/null || save_edits; }; then
    echo 'the edits in the box could not be saved, so nothing was changed' >&2
    return 1
  fi
  if [ -f "$stage/targets" ] && [ "$(existing < "$stage/targets")" != "$(cat "$stage/expected")" ]; then
    printf outdated
    request=leave
    return
  fi
  [ -f $state/.gitignore ] || { mkdir -p $state && echo '*' > $state/.gitignore; } || return
  [ ! -f "$stage/save" ] || mv "$stage/old.tar" "$archive" || return
  mv -f "$stage/history" $state/history || return
  case $detached in
    other) [ ! -f "$stage/changes" ] || true > "$_lh_job/replaced" ;;
    own) [ ! -f "$stage/switch" ] || true > "$_lh_job/replaced" ;;
  esac
  [ ! -s "$stage/steps" ] || remove < "$stage/steps" || return
  (cd "$stage/new" && set_times && { signatures < ../names > ../signatures || [ -s ../signatures ]; }) || return
  [ ! -f "$stage/list" ] || mv -f "$stage/list" $state/list || return
  cat "$stage/entry" "$stage/signatures" >> $state/list && merge "$stage/new" . || return
  [ ! -f "$stage/inodes" ] || touch_inodes
  { printf '\0[]\0'; ctimes < "$stage/placed"; } > "$stage/ctimes" 2> /dev/null
  { cat "$stage/ctimes" >> $state/list; } 2> /dev/null
  printf %s "$mark"
  set -- "$stage/signatures" "$stage/ctimes"
  if [ "$format" = none ]; then cat "$@"; else cat "$@" | (pack); fi
}

await_ending_commands
_lh_take_turn .leasehold-sync || exit
stage=$_lh_turn errors=$_lh_turn/errors installed=
forget_links
watched=
[ ! -d "$links" ] || watched=yes
{ echo '*' > "$stage/.gitignore"; } 2> /dev/null
# The search for files from the future runs while both sides list their files, and usually finds none. A sync of a few paths has no search.
if [ "$role" != partial ]; then { newer_than "$stage/.gitignore" -print > "$stage/newer" & } 2> /dev/null; fi
[ ! -f .leasehold-install/done ] || installed=yes
list_compressors
printf '%s\0' '' "$(date '+%s %Y-%m-%d %H:%M:%S')" "$installed" "$PWD" "$LEASEHOLD_WORKDIR" "$LEASEHOLD_IMAGE_WORKDIR" "$run/command" "$watched"
for file in .leasehold-install/done .leasehold-install/pending; do
  [ ! -f "$file" ] || while IFS= read -r line; do printf '%s\n' "$line"; done < "$file"
done 2> /dev/null
printf '\0'
print_users
printf %s "$mark"
while read -r request format size second moved archive || exit; do
  case $request in apply | end | leave) break ;; esac
  { echo >> "$stage/progress"; } 2> /dev/null
  reply
done
[ "$request" != apply ] || apply || exit
[ "$request" = leave ] || [ "$kind" = none ] || register_run
wait
rm -rf "$stage"
printf %s "$mark"
if [ "$request" = leave ] || [ "$kind" != none ]; then follow_run; fi
