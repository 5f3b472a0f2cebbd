# shellcheck shell=sh
# Looks $1 up as the shell would before running it. A failure is then a readable line without a script's path, with the shell's status:
# 126 for not executable, 127 for not found. Its variables have private names, so they overwrite none of the caller's.

# $1: what is wrong, $2: the exit status.
refuse() {
  printf 'leasehold: %s: %s\n' "${_lh_program:-''}" "$1" >&2
  exit "$2"
}
_lh_program=$1
_lh_verdict=missing
look() {
  if [ -d "$1" ] || { [ -e "$1" ] && [ ! -x "$1" ]; }; then
    _lh_verdict=unusable
  elif [ -e "$1" ]; then
    _lh_verdict=found
  fi
}
case $_lh_program in
  '') ;;
  */*) look "$_lh_program" ;;
  *)
    _lh_rest=$PATH:
    while [ -n "$_lh_rest" ] && [ "$_lh_verdict" != found ]; do
      _lh_entry=${_lh_rest%%:*}
      _lh_rest=${_lh_rest#*:}
      look "${_lh_entry:-.}/$_lh_program"
    done
    ;;
esac
case $_lh_verdict in
  missing) refuse 'not found' 127 ;;
  unusable) refuse 'not executable' 126 ;;
esac
unset _lh_program _lh_verdict _lh_rest _lh_entry
