#!/usr/bin/env bash
# Starts the dockerd of node I in the namespace that swarm-up.sh made for it; also after it was killed.
# Usage: LAB=DIR [LABNAME=lab] [DOCKERD=dockerd] swarm-node.sh I
set -euo pipefail
i=${1:?say which node}; NAME=${LABNAME:-lab}; d=${LAB:?set LAB to the folder given to swarm-up.sh}/n$i
rm -f "$d/pid"
nohup nsenter --net="/var/run/netns/$NAME$i" -- unshare --uts --mount --propagation private -- sh -c "
  hostname $NAME$i; mount --bind $d/run /run
  exec ${DOCKERD:-dockerd} --host unix:///var/run/docker.sock --host unix://$d/docker.sock --data-root $d/data --exec-root /run/docker --pidfile $d/pid" > "$d/log" 2>&1 < /dev/null &
