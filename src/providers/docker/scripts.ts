/**
 * Shell scripts that run in a box. They are POSIX sh and are passed as arguments, because an image contains no Leasehold files. They
 * contain no box-specific values, and pass shellcheck. The image needs only `/bin/sh` and basic tools such as `sleep`.
 */
import { shellScript } from '../../lib/shell-script.ts'
import { firstProcess } from '../cloud/first-process.ts'
import { guardFolder, privateFolder } from './words.ts'

/** The first process of a brokered box. */
export const clockScript = firstProcess(shellScript('./backstop.sh', import.meta.url))

/**
 * Begins the first process of a container that may lack what an earlier install wrote outside the box's volume, so that the install runs
 * again. A read-only root cannot store the marker, and loses such files at every stop.
 */
export const forgetInstallScript = `
if [ ! -e "/.leasehold-started-$LEASEHOLD_REF" ]; then
  rm -f .leasehold-install/done .leasehold-install/pending && true > "/.leasehold-started-$LEASEHOLD_REF"
fi 2> /dev/null
`

/**
 * Runs once as root after the start. Stores the commands' variables from `_lh_env`, and makes the volume writable for their user. `$1`: the
 * volume's folder. `$2`: the user.
 */
export const furnishScript = `
umask 022
# An image that has this folder already gives it the mode that it has there.
chmod 1777 ${privateFolder} || exit 1
printf %s "$_lh_env" > "${privateFolder}/env.$$" || exit 1
mv "${privateFolder}/env.$$" ${privateFolder}/env || exit 1
[ -z "$2" ] || chown -Rh "$2" "$1" || exit 1
[ -z "$LEASEHOLD_USER" ] || { mkdir -p "$HOME" && chown -h "$LEASEHOLD_USER" "$HOME"; } || exit 1
`

/** Moves the deadline to `$1` seconds from now. `$2` is a sequence number: a request with a lower one than the last is refused. */
export const rearmScript = `
last=
read -r last < ${privateFolder}/deadline.order
case $last in
  '' | *[!0-9]* | ?????????????????*) last=0 ;;
esac
[ "$last" -le "$2" ] || exit 9
echo "$2" > ${privateFolder}/deadline.order.new && mv ${privateFolder}/deadline.order.new ${privateFolder}/deadline.order || exit 1
read -r up _ < /proc/uptime
echo $((\${up%.*} + $1)) > ${privateFolder}/deadline.new && mv ${privateFolder}/deadline.new ${privateFolder}/deadline && kill -HUP 1
`

/** Empties the given folders without deleting them. */
export const emptyScript = `
for folder in "$@"; do
  rm -rf -- "$folder"/..?* "$folder"/.[!.]* "$folder"/*
done
`

/** Prints the files in the given in-memory folders, except the box's own unless they were modified. */
export const memoryScript = `
for folder in "$@"; do
  for file in "$folder"/..?* "$folder"/.[!.]* "$folder"/*; do
    [ ! -e "$file" ] && [ ! -h "$file" ] && continue
    case $file in
      ${privateFolder}/deadline) ;;
      ${privateFolder}/deadline.order | ${guardFolder}/expiry)
        { read -r order && ! read -r more && [ -z "$more" ]; } < "$file" || order=
        case $order in
          '' | *[!0-9]*) echo "$file, which was modified" ;;
        esac
        ;;
      ${privateFolder}/env) [ ! -s "$file" ] && [ ! -h "$file" ] || echo "$file, which was modified" ;;
      *) printf '%s\\n' "$file" ;;
    esac
  done
done
`
