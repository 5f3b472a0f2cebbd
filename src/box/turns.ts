/**
 * A lock between scripts in a box, which may come from different machines. It needs no `flock`: a script makes a folder named after its
 * pid, and has the turn if it then finds no other such folder.
 */

/**
 * Defines `_lh_take_turn PREFIX`, which sets `_lh_turn` to the script's own folder. The folder is deleted when the script exits. That of a
 * dead script is deleted at once, and that of a live one after about half a minute without a change in it, as when its link is silent.
 */
export const turnFunctions = `_lh_has_rival() {
  for _lh_rival in "$1".[0-9]*; do
    [ "$_lh_rival" != "$_lh_turn" ] && [ -d "$_lh_rival" ] || continue
    ! kill -0 "\${_lh_rival##*.}" 2> /dev/null || return 0
    rm -rf "$_lh_rival"
  done
  return 1
}
_lh_take_turn() {
  _lh_turn=$1.$$ _lh_polls=0 _lh_seen=
  trap '[ ! -d "$_lh_turn" ] || rm -rf "$_lh_turn"' EXIT
  trap 'exit 1' HUP INT PIPE TERM
  [ ! -d "$_lh_turn" ] || rm -rf "$_lh_turn"
  while :; do
    if ! _lh_has_rival "$1"; then
      mkdir -m 700 "$_lh_turn" || return
      _lh_has_rival "$1" || return 0
      rmdir "$_lh_turn"
    elif [ $((_lh_polls % 200)) = 1 ]; then
      _lh_now=$(ls -lAR "$_lh_rival" 2>&1; echo "$_lh_rival")
      [ "$_lh_now" != "$_lh_seen" ] || rm -rf "$_lh_rival"
      _lh_seen=$_lh_now
    fi
    _lh_polls=$((_lh_polls + 1))
    sleep "0.1$(($$ % 10))" 2> /dev/null || sleep 1
  done
}`
