# shellcheck shell=sh disable=SC2154
# Follows the functions of turns.ts. Arguments: the record's folder, a digest of the command, whether a due install must wait for
# another sync, and the command. Stdin has the files or patterns, one on a line.
# The files are read in the box and under the lock, because another client may have synced since. The background
# loop keeps the lock from being taken over. Only the script writes to stdout, once, before it runs the command.
_lh_record=$1 _lh_digest=$2 _lh_waits=$3
shift 3
_lh_files=$(cat) || exit
_lh_state() (
  echo "$_lh_digest"
  IFS='
'
  for file in $_lh_files; do
    [ -f "$file" ] || { echo "install.files: $file is not a file in the box; correct the name, or check that it is synced" >&2; exit 1; }
    echo "$file"
    { sha256sum || cksum || cat; } < "$file" 2> /dev/null || exit
  done
)
[ -f "$_lh_record/.gitignore" ] || { mkdir -p "$_lh_record" && echo '*' > "$_lh_record/.gitignore"; } || exit
_lh_take_turn "$_lh_record/turn" || exit
_lh_wanted=$(_lh_state) || exit
for _lh_file in 'done' pending; do
  [ "$_lh_wanted" != "$(cat "$_lh_record/$_lh_file" 2> /dev/null)" ] || exit 0
done
rm -f "$_lh_record/done" || exit
# The result stays in `pending` until the client has recorded the changed files. A sync that may have undone them deletes that file.
true > "$_lh_record/pending" || exit
[ "$_lh_waits" = false ] || exit 75
# The change time of this file tells the client when the install began.
echo '*' > "$_lh_record/.gitignore"
_lh_history=$(cat .leasehold-tree/history 2> /dev/null)
while kill -0 $$ && echo >> "$_lh_turn/alive"; do sleep 2; done > /dev/null 2>&1 &
echo installing
"$@" >&2 || exit
# An install may rewrite its own lockfile.
[ -z "$_lh_history" ] || [ "$_lh_history" != "$(cat .leasehold-tree/history 2> /dev/null)" ] || _lh_wanted=$(_lh_state 2> /dev/null)
[ -f "$_lh_record/pending" ] || [ ! -d "$_lh_record" ] || exit 0
mkdir -p "$_lh_record" && printf '%s\n' "$_lh_wanted" > "$_lh_record/pending"
