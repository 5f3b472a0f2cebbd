#!/usr/bin/env bash
# Writes image.tar into the current folder, as `docker save` would. Arguments: `gnu` or `rust`, and the image's name.
# It has dash and this machine's GNU programs, with BusyBox for the rest. `rust` replaces the coreutils, as Ubuntu does.
set -euo pipefail
tools=$1 name=$2 rust=$(dirname "$0")/../../../.tmp/rust-coreutils
mkdir -p root/usr/{bin,lib,lib64}
mkdir -m 1777 root/tmp
ln -s usr/{bin,lib,lib64} root
cp /bin/busybox root/bin
root/bin/busybox --install root/bin
mapfile -t programs < <(dpkg -L coreutils findutils | grep /bin/; type -P sh bash tar grep sed gzip setsid)
cp --remove-destination "${programs[@]}" root/bin
ldd "${programs[@]}" | grep -o '/\S*\.so\S*' | sort -u | xargs -n 1 cp --parents -t root
if [ "$tools" = rust ]; then
  cp -a --remove-destination "$rust"/usr/{bin,lib*} root/usr
  for program in "$rust"/usr/lib/cargo/bin/coreutils/*; do ln -sf coreutils "root/bin/${program##*/}"; done
fi
tar -C root -cf layer.tar .
read -r digest _ < <(sha256sum layer.tar)
cat > config.json << END
{ "os": "linux", "architecture": "$(dpkg --print-architecture)", "config": { "Env": ["PATH=/bin"] },
  "rootfs": { "type": "layers", "diff_ids": ["sha256:$digest"] } }
END
echo "[{ \"RepoTags\": [\"$name\"], \"Config\": \"config.json\", \"Layers\": [\"layer.tar\"] }]" > manifest.json
tar -cf image.tar manifest.json config.json layer.tar
rm -r root layer.tar
