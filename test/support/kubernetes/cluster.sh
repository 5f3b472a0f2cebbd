#!/usr/bin/env bash
# Runs a one-node Kubernetes cluster until it is killed. Start it as root in an empty folder, as the first process of new PID, mount and
# network namespaces, with the Kubernetes programs, etcd and node in PATH. It has no route out, no DNS and no kube-proxy.
# It writes the admin's `token`, the server's `tls.crt` and `tls.key`, and the Unix socket `api`. Then it prints "ready".
# Arguments: archives to load in addition to the image leasehold.invalid/busybox:1.
set -euo pipefail
image=leasehold.invalid/busybox:1
node_ip=10.201.0.1
export KUBECONFIG=$PWD/admin.json HOME=$PWD

start() { "$@" > "$1.log" 2>&1 & }
retry() {
  for _ in {1..300}; do
    "$@" > retry.log 2>&1 && return
    sleep 0.3
  done
  tail -n 20 ./*.log >&2
  exit 1
}

ip link set lo up
ip link add cni0 type bridge
ip address add "$node_ip/22" dev cni0
ip link set cni0 up
for private in /run /var/lib /var/log; do mount -t tmpfs tmpfs "$private"; done
# The kubelet would set these for the whole machine. It sees files that already have its values instead.
while read -r setting value; do
  echo "$value" > "/run/${setting##*/}"
  mount --bind "/run/${setting##*/}" "/proc/sys/$setting"
done << END
kernel/keys/root_maxbytes 25000000
kernel/keys/root_maxkeys 1000000
kernel/panic 10
kernel/panic_on_oops 1
vm/overcommit_memory 1
vm/panic_on_oom 0
END

openssl rand -hex 20 > token
echo "$(< token),admin,admin,system:masters" > users.csv
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout tls.key -out tls.crt -subj /CN=leasehold-test \
  -addext "subjectAltName=DNS:cloud.test,IP:127.0.0.1,IP:$node_ip" 2> /dev/null
kubectl config set-cluster test --server https://127.0.0.1:6443 --certificate-authority tls.crt > /dev/null
kubectl config set-credentials admin --token "$(< token)" > /dev/null
kubectl config set-context test --cluster test --user admin > /dev/null
kubectl config use-context test > /dev/null

start etcd --data-dir /var/lib/etcd --unsafe-no-fsync
start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address="$node_ip" --service-cluster-ip-range=10.200.0.0/22 \
  --tls-cert-file=tls.crt --tls-private-key-file=tls.key --token-auth-file=users.csv --authorization-mode=RBAC \
  --service-account-issuer=https://leasehold.invalid --service-account-key-file=tls.crt --service-account-signing-key-file=tls.key \
  --kubelet-preferred-address-types=InternalIP --enable-priority-and-fairness=false --etcd-compaction-interval=10s
start node --input-type=module -e "
  import { connect, createServer } from 'node:net'
  import { pipeline } from 'node:stream'
  const options = { allowHalfOpen: true, noDelay: true }
  createServer(options, (near) => pipeline(near, connect({ ...options, host: '127.0.0.1', port: 6443 }), near, () => {})).listen('api')"

mkdir -p networks layer/bin layer/tmp
cat > networks/pods.conflist << END
{ "name": "pods", "cniVersion": "1.0.0", "plugins": [{ "type": "bridge", "ipam": { "type": "host-local", "subnet": "10.201.0.0/22" } }] }
END
cat > containerd.toml << END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
  restrict_oom_score_adj = true
  sandbox_image = "$image"
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "/usr/lib/cni"
  conf_dir = "$PWD/networks"
END
start containerd --config containerd.toml

chmod 1777 layer/tmp
cp /bin/busybox layer/bin
layer/bin/busybox --install layer/bin
tar -C layer -cf layer.tar .
read -r digest _ < <(sha256sum layer.tar)
cat > image.json << END
{ "os": "linux", "architecture": "$(dpkg --print-architecture)", "config": { "Cmd": ["sleep", "inf"], "Env": ["PATH=/bin"] },
  "rootfs": { "type": "layers", "diff_ids": ["sha256:$digest"] } }
END
echo "[{ \"RepoTags\": [\"$image\"], \"Config\": \"image.json\", \"Layers\": [\"layer.tar\"] }]" > manifest.json
tar -cf busybox.tar manifest.json image.json layer.tar
for archive in busybox.tar "$@"; do retry ctr --namespace k8s.io images import "$archive"; done

# A registry with the same image as 127.0.0.1:5000/busybox:1. It answers 503 while the file `registry-down` exists.
node "$(dirname "$0")/registry.ts" > registry.log 2>&1 &

# With in-place scaling and without cgroupsPerQOS, the kubelet of 1.34 can panic when a starting pod is deleted.
cat > kubelet.json << END
{ "kind": "KubeletConfiguration", "apiVersion": "kubelet.config.k8s.io/v1beta1",
  "authentication": { "anonymous": { "enabled": true }, "webhook": { "enabled": false } }, "authorization": { "mode": "AlwaysAllow" },
  "cgroupsPerQOS": false, "enforceNodeAllocatable": [], "failCgroupV1": false, "failSwapOn": false, "oomScoreAdj": 0,
  "syncFrequency": "3s", "volumeStatsAggPeriod": "3s", "featureGates": { "InPlacePodVerticalScaling": false },
  "makeIPTablesUtilChains": false, "resolvConf": "", "imageGCHighThresholdPercent": 100, "evictionHard": { "memory.available": "1Mi" } }
END
retry kubectl get --raw /readyz
client=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port=0 --kube-api-qps=500 --kube-api-burst=500)
start kube-controller-manager "${client[@]}" --root-ca-file=tls.crt --service-account-private-key-file=tls.key
start kube-scheduler "${client[@]}"
start kubelet --kubeconfig "$KUBECONFIG" --config kubelet.json --hostname-override=node --node-ip="$node_ip"
retry kubectl get serviceaccount default
retry kubectl wait --for=condition=Ready node/node
echo ready
wait
