# shellcheck shell=sh disable=SC2016,SC2154
# A sync replaces a file by a rename, and some watchers, such as `node --watch`, keep watching its earlier inode. During `run --watch`,
# each sync therefore keeps a hard link to the files that it replaces, and touches those links after the next change of the same path.
links=$state/watched

register_watch() { [ "$role" != watcher ] || { { [ -d "$links" ] || mkdir "$links"; } && true > "$links/run.$$"; }; } 2> /dev/null

# Deletes the links once no watching run is left.
forget_links() {
  [ -d "$links" ] || return 0
  for watcher in "$links"/run.*; do [ "${watcher##*.}" = $$ ] || ! kill -0 "${watcher##*.}" || return 0; done
  rm -rf "$links"
} 2> /dev/null

end_watch() { [ "$role" != watcher ] || { rm -f "$links/run.$$"; forget_links; }; }

# Prints those of the given fdinfo files that list an inotify watch on one of the paths on stdin.
watchers_among() {
  [ $# != 0 ] || return 0
  xargs -0 stat -c %i | xargs printf ' ino:%x \n' > "$stage/patterns"
  grep -lFf "$stage/patterns" "$@"
}

# The list `inodes` has pairs of a path and a name for its new link, which starts with a hash of the path and a hyphen.
# A new link raises an event, and chokidar, which Vite uses, drops the rename's event if that follows closely. It needs no link, because
# it also watches the file's folder. The links are therefore skipped if all watchers do that, and are followed by a pause if only some do.
keep_inodes() {
  of_files=$(watchers_among /proc/[0-9]*/fdinfo/* < "$stage/inodes")
  # shellcheck disable=SC2086 # These paths have no spaces.
  of_folders=$(watchers_among $of_files < "$stage/parents")
  [ -z "$of_files" ] || [ "$of_files" != "$of_folders" ] || return 0
  xargs -0 -n 200 sh -c 'while [ $# -gt 1 ]; do [ -h "$1" ] || [ ! -f "$1" ] || ln "$1" "$0/$2"; shift 2; done' "$links" < "$stage/inodes"
  [ -z "$of_folders" ] || sleep 0.15
} 2> /dev/null

touch_inodes() {
  # A pattern for each path of a large sync would take quadratic time, and such a sync restarts the watchers anyway.
  if [ "$(wc -c < "$stage/inodes")" -gt 10000 ]; then
    find "$links" -name '*-*' -type f -exec touch -c {} +
  else
    xargs -0 sh -c 'while [ $# -gt 1 ]; do touch -c "$0/${2%-*}"-*; shift 2; done' "$links" < "$stage/inodes"
  fi
  set -- "$links"/*-*
  [ $# -gt 100 ] || return 0
  watches=$(cat /proc/[0-9]*/fdinfo/* | sed -n 's/^inotify .* ino:\([0-9a-f]*\) .*/ \1 /p')
  # shellcheck disable=SC2010 # The names are hashes.
  ls -i "$links" | grep -v ' run\.' | while read -r inode link; do
    case $watches in *" $(printf %x "$inode") "*) ;; *) printf '%s\0' "$links/$link" ;; esac
  done | xargs -0 rm -f
} 2> /dev/null
