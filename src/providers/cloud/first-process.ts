import { signalSafeRead } from '../../lib/shell-read.ts'

/**
 * The shell script of a container's first process. Once `wait` returns, it sends TERM to every other process, waits up to `$2` seconds
 * and exits, which kills the rest. `wait` must return when TERM has set `$ending`. No process in the container can kill pid 1.
 * URG, which programs ignore, first tells the wrappers of commands that the box is ending.
 */
export const firstProcess = (wait: string): string => `
ending=
trap : HUP INT QUIT USR1 USR2 ALRM
trap 'ending=1' TERM
exec 2> /dev/null${signalSafeRead}
look() {
  read -r up _ < /proc/uptime
  now=\${up%.*}
}
${wait}kill -URG -1
kill -TERM -1
kill -CONT -1
look
end=$((now + $2)) pause=0.005
while [ "$now" -lt "$end" ] && kill -0 -1; do
  sleep "$pause" || sleep 1
  pause=0.1
  look
done
exit 0
`
