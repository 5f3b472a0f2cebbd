# shellcheck shell=sh
# Starts the user's command under wrapper.sh. $1: the tag of the marks. The command is the text in _lh_command, or else on the first line
# of stdin, so that a session can be opened before its command is known.
_lh_tag=$1 _lh_folder='' _lh_newline='
'
unset LC_LEASEHOLD
_lh_mark() { printf '\370%s%s;' "$_lh_tag" "$*"; }
if kill -0 -$$ 2> /dev/null; then _lh_mark group $$; else _lh_mark group; fi
[ -n "${_lh_command+set}" ] || IFS= read -r _lh_command || exit 125
if [ -z "$_lh_command" ]; then
  echo 'leasehold: the variable LC_LEASEHOLD did not arrive; check AcceptEnv in sshd_config' >&2
  exit 125
fi
eval "$_lh_command"
cd -- "$_lh_folder" 2> /dev/null || { mkdir -p -- "$_lh_folder" && cd -- "$_lh_folder"; } || exit 125
. ./read-profile.sh
_lh_prepare
. ../shell-lookup.sh
_lh_mark started
exec "$@"
