# shellcheck shell=sh disable=SC2016,SC2154
# A sync replaces a file by a rename, and some watchers, such as `node --watch`, keep watching its earlier inode. During `run --watch`,
# each sync therefore keeps a hard link to the files that it replaces, and touches those links after the next change of the same path.
links=$state/watched
# Development servers skip a folder of this name. They would otherwise watch each link, so that none could be deleted.
kept=$links/node_modules

register_watch() { [ "$role" != watcher ] || { { [ -d "$links" ] || mkdir "$links"; } && true > "$links/run.$$"; }; } 2> /dev/null

# Deletes the links once no watching run is left.
forget_links() {
  [ -d "$links" ] || return 0
  for watcher in "$links"/run.*; do [ "${watcher##*.}" = $$ ] || ! kill -0 "${watcher##*.}" || return 0; done
  rm -rf "$links"
} 2> /dev/null

end_watch() { [ "$role" != watcher ] || { rm -f "$links/run.$$"; forget_links; }; }

# The list `inodes` has pairs of a path and a name for its new link, which starts with a hash of the path and a hyphen.
keep_inodes() {
  [ -d "$kept" ] || mkdir "$kept"
  xargs -0 -n 200 sh -c 'while [ $# -gt 1 ]; do [ -h "$1" ] || [ ! -f "$1" ] || ln "$1" "$0/$2"; shift 2; done' "$kept" < "$stage/inodes"
  # A new link raises an event for the file's watchers. Vite's, chokidar, drops the event of a rename that follows closely.
  xargs -0 stat -c %i < "$stage/inodes" | xargs printf ' ino:%x \n' > "$stage/patterns"
  ! grep -qFf "$stage/patterns" /proc/[0-9]*/fdinfo/* || sleep 0.15
} 2> /dev/null

touch_inodes() {
  # A pattern for each path of a large sync would take quadratic time, and such a sync restarts the watchers anyway.
  if [ "$(wc -c < "$stage/inodes")" -gt 10000 ]; then
    find "$kept" -name '*-*' -type f -exec touch -c {} +
  else
    xargs -0 sh -c 'while [ $# -gt 1 ]; do touch -c "$0/${2%-*}"-*; shift 2; done' "$kept" < "$stage/inodes"
  fi
  set -- "$kept"/*-*
  [ $# -gt 100 ] || return 0
  watches=$(cat /proc/[0-9]*/fdinfo/* | sed -n 's/^inotify .* ino:\([0-9a-f]*\) .*/ \1 /p')
  # shellcheck disable=SC2012 # The names are hashes.
  ls -i "$kept" | while read -r inode link; do
    case $watches in *" $(printf %x "$inode") "*) ;; *) printf '%s\0' "$kept/$link" ;; esac
  done | xargs -0 rm -f
} 2> /dev/null
