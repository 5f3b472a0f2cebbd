# shellcheck shell=sh
# Writes stdin to a file, with the result of a plain write in the box. Arguments: the path, the size, `replace` or `in-place`, and a name
# for the staged copy. The file is not touched until all input has arrived.
size=$2 how=$3 name=$4 stage=
case $1 in \~/*) path=$HOME${1#\~} ;; /*) path=$1 ;; *) path=$PWD/$1 ;; esac
fail() {
  printf '%s %s\n' "$path" "$1" >&2
  exit 1
}
trap '[ ! -e "$stage" ] || rm -f "$stage"' EXIT
trap 'exit 1' HUP INT PIPE TERM

links=0
while [ -h "$path" ]; do
  links=$((links + 1))
  [ "$links" -le 40 ] || fail 'is a loop of links'
  target=$(readlink "$path" && echo .) || exit
  case $target in /*) path=${target%?.} ;; *) path=${path%/*}/${target%?.} ;; esac
done
folder=${path%/*}/
[ ! -d "$path" ] || fail 'is a folder'
[ -d "$folder" ] || mkdir -p "$folder" || exit

# The mode, a sign of an ACL, the number of hard links, the owner and the group.
attributes() {
  read -r mode count user group _ << END
$(ls -ldn "$1")
END
  echo "$mode $count $user $group"
}

stage=$folder$name
if [ -e "$path" ]; then
  [ -f "$path" ] || fail 'is a special file, so it was not replaced'
  [ -w "$path" ] || fail 'is not writable'
  umask 077
  if [ "$how" = replace ]; then
    { cp -a --attributes-only "$path" "$stage" || cp -p "$path" "$stage"; } 2> /dev/null &&
      [ "$(attributes "$stage")" = "$(attributes "$path")" ] || how=in-place
  fi
  if [ "$how" = in-place ]; then
    rm -f "$stage" 2> /dev/null
    for stage in "$stage" "/tmp/$name" "/dev/shm/$name"; do true 2> /dev/null > "$stage" && break; done
  fi
else
  how=replace
fi

cat > "$stage" || exit
[ $(($(wc -c < "$stage"))) = "$size" ] || fail 'was not written, because only a part of it arrived'
# A mounted file, such as a container's /etc/hosts, cannot be replaced.
{ [ "$how" = replace ] && mv -f "$stage" "$path" 2> /dev/null; } || cat "$stage" > "$path"
