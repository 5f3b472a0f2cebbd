#!/usr/bin/env bash
# Starts the dockerd of node I in the namespace that swarm-up.sh made for it; also after it was killed.
# Usage: LAB=DIR [LABNAME=lab] [DOCKERD=dockerd] swarm-node.sh I
set -euo pipefail
i=${1:?say which node}; NAME=${LABNAME:-lab}; d=${LAB:?set LAB to the folder given to swarm-up.sh}/n$i
rm -f "$d/pid"
# An image name without a registry means Docker Hub. Its lookup must stay on this node's own loopback, where it fails at once.
echo 'nameserver 127.0.0.1' > "$d/resolv.conf"
nohup nsenter --net="/var/run/netns/$NAME$i" -- unshare --uts --mount --propagation private -- sh -c "
  hostname $NAME$i; mount --bind $d/resolv.conf /etc/resolv.conf || exit; mount --bind $d/run /run
  exec ${DOCKERD:-dockerd} --host unix:///var/run/docker.sock --host unix://$d/docker.sock --data-root $d/data --exec-root /run/docker --pidfile $d/pid" > "$d/log" 2>&1 < /dev/null &
