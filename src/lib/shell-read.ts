/**
 * For shell scripts that trap signals. From BusyBox 1.38 on, `read` loops for ever once the shell has received a trapped signal, so there it
 * is replaced by a function that reads in a new shell. It takes `-r` and names.
 */
export const signalSafeRead = `
case $(/bin/sh --help 2>&1 < /dev/null) in
  'BusyBox v1.'[12][0-9].* | 'BusyBox v1.3'[0-7].*) ;;
  BusyBox*)
    lh_newline='
'
    # shellcheck disable=SC2016,SC2317
    read() {
      shift
      lh_values=$(/bin/sh -c 'IFS=$0 read -r "$@"; s=$?; for n; do eval "v=\\$$n"; printf "%s\\\\n" "$v"; done; echo $s' "$IFS" "$@") || return
      for lh_name; do
        eval "$lh_name"'=\${lh_values%%"$lh_newline"*}'
        lh_values=\${lh_values#*"$lh_newline"}
      done
      [ "$lh_values" = 0 ]
    }
    ;;
esac`
