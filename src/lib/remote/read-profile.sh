# shellcheck shell=sh
# Takes over the variables of the user's login profile, so that a command finds the programs that a login shell finds. The profile runs in
# a process of its own: its output, input, folder, errors and background processes do not affect the command. It can only add to PATH,
# because Debian's /etc/profile replaces the PATH of an image.
_lh_path=$PATH
command eval "$(
  {
    "${SHELL:-/bin/sh}" -l -c '/bin/sh -c "unset PWD OLDPWD SHLVL _; echo; echo _lh_begin; export -p; echo _lh_end"' &
  } < /dev/null 2> /dev/null | {
    while IFS= read -r line && [ "$line" != _lh_begin ]; do :; done
    while IFS= read -r line && [ "$line" != _lh_end ]; do printf '%s\n' "$line"; done
  }
)" 2> /dev/null
_lh_rest=$PATH: _lh_first=''
while [ -n "$_lh_rest" ]; do
  _lh_entry=${_lh_rest%%:*}
  _lh_rest=${_lh_rest#*:}
  case :$_lh_first$_lh_path: in *:"$_lh_entry":*) continue ;; esac
  case $_lh_entry in
    '' | /bin | /sbin | /usr/bin | /usr/sbin | /usr/local/bin | /usr/local/sbin) _lh_path=$_lh_path${_lh_entry:+:}$_lh_entry ;;
    *) _lh_first=$_lh_first$_lh_entry: ;;
  esac
done
export PATH="$_lh_first$_lh_path"
unset _lh_path _lh_rest _lh_first _lh_entry
