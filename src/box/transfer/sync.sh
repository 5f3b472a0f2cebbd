# shellcheck shell=sh disable=SC2016,SC2154
# Takes its turn, answers any number of `list` requests, and then one `apply` or `end`. $1 ends each answer. The turn's folder is also the
# stage, and nothing outside it changes until the whole archive has arrived. sync-steps.ts adds the functions that transfers share.
export TZ=UTC0
for tool in tar stat find xargs head; do command -v $tool > /dev/null || { echo "no $tool" >&2; exit 127; }; done

# Prints a signature for each name on stdin that exists. No path contains `//`, so that ends a record even if a name has line breaks.
if stat -c %s / > /dev/null 2>&1; then
  signatures() { xargs -0 stat -c '%f %s %y %n//' . 2> /dev/null; }
else
  signatures() { xargs -0 stat -t '%Y-%m-%d %H:%M:%S' -f '%Xp %z %Sm %Fm %N//' . 2> /dev/null; }
fi
newer_than() { find . -name node_modules -prune -o -name .git -prune -o -type f -newer "$1" "$2" 2> /dev/null; }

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

_lh_take_turn .leasehold-sync || exit
stage=$_lh_turn future=
unset newer
{ echo '*' > "$stage/.gitignore"; } 2> /dev/null
while read -r request format size second moved || exit; [ "$request" = list ]; do
  list_compressors
  date '+%s %Y-%m-%d %H:%M:%S'
  if [ "$format" = none ] || command -v gzip > /dev/null; then head -c "$size" | unpack | signatures | pack; else head -c "$size" > /dev/null; fi
  printf %s "$1"
  # This search for files from the future runs while the listing is on its way, and usually finds none.
  : "${newer=$(newer_than "$stage/.gitignore" -print)}"
done
if [ "$request" = apply ]; then
  if ! { receive "$stage" && true > "$stage/began"; }; then
    [ -d "$stage" ] || echo 'it made no progress, so a sync from another machine took its turn' >&2
    exit 1
  fi
  # Files from the future are set to the present. The second mark spares files that are being written.
  [ -z "$newer" ] || future=$(newer_than "$stage/began" -print0 |
    xargs -0 sh -c '[ $# = 0 ] || { touch "$0.now"; find "$@" -newer "$0.now" -exec touch -c -r "$0" {} + -print; }' "$stage/began" 2> /dev/null)
  [ -z "$future" ] || second=$(date +%s)
  while [ "$second" != none ] && [ "$(date +%s)" = "$second" ]; do sleep 0.03 2> /dev/null || sleep 1; done
  if [ -n "$future" ] || [ "$second" != none ]; then sleep 0.02 2> /dev/null; fi
  [ ! -s "$stage/steps" ] || remove < "$stage/steps" || exit
  printf %s "$1"
  (cd "$stage/new" && set_times && signatures < ../names | pack) && merge "$stage/new" . || exit
fi
rm -rf "$stage"
printf %s "$1"
