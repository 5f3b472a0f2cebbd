/** Moves staged files into place in a box. Each file arrives by a rename, so a reader sees the old one or the new one, never a part. */

/**
 * `receive STAGE` unpacks the archive on stdin, whose last entry must be `names`; a write that failed is repeated,
 * because tar does not always give the system's reason. `merge FROM TO` moves the entries of a folder into another. It descends only into
 * folders that exist on both sides, never through a link, and tries again if another client has just made a folder. Older Rust coreutils
 * move a dangling link only to its full name.
 */
export const mergeFunctions = `extract() { tar -xmopf - -C "$1" && cat > /dev/null; }
receive() {
  if [ "$format" = none ]; then extract "$1"; else unpack | extract "$1"; fi || { { echo | cat > "$1/probe"; } 2>&1 | sed -n '/cat/p' >&2; return 1; }
  [ -f "$1/names" ] || { echo 'the archive was cut short' >&2; return 1; }
}
move() {
  from=$1 to=$2
  set --
  for entry in "$from"/* "$from"/.[!.]* "$from"/..?*; do
    if [ -h "$entry" ] && [ -e "$entry" ]; then mv -f "$entry" "$to/" || return
    elif [ -h "$entry" ]; then mv -f "$entry" "$to/" 2> /dev/null || { rm -f "$to/\${entry##*/}" && mv "$entry" "$to/\${entry##*/}"; } || return
    elif [ -f "$entry" ]; then set -- "$@" "$entry"
    elif [ -d "$entry" ] && { [ -h "$to/\${entry##*/}" ] || [ ! -d "$to/\${entry##*/}" ]; }; then set -- "$@" "$entry"; fi
    [ $# -lt 200 ] || { mv -f "$@" "$to/" && set --; } || return
  done
  [ $# = 0 ] || mv -f "$@" "$to/"
}
merge() {
  move "$1" "$2" 2> /dev/null || move "$1" "$2" || return
  for entry in "$1"/* "$1"/.[!.]* "$1"/..?*; do
    [ ! -d "$entry" ] || merge "$entry" "$2/\${entry##*/}" || return
  done
}`

/** Where an archive's files go within the stage. */
export const staged = (path: string): string => `new/${path}`

/** Whether the path is in the stage of a transfer that is under way. */
export const isStaged = (path: string): boolean => /(^|\/)\.leasehold-(sync|copy)\.\w+(\/|$)/.test(path)
