/** An image with this Node.js, BusyBox, and the repository's own Vite in /node_modules. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { scratchFolder } from '../git.ts'

const script = `mkdir -p image/bin image/tmp image/node_modules image/etc; cd image
  cp /bin/busybox bin; bin/busybox --install bin; cp "$1" bin/node; echo '127.0.0.1 localhost' > etc/hosts
  for name in vite rolldown @rolldown postcss nanoid picocolors source-map-js picomatch tinyglobby fdir; do cp -R "$2/$name" node_modules; done
  { ldd "$1"; find node_modules -name '*.node' -exec ldd {} +; } | grep -o '/[^ :]* (' | tr -d ' (' | sort -u | xargs cp --parents -L -t .
  tar -c . | docker import --change 'ENV PATH=/bin' - "$3"`

export const importNodeImage = (host, image) => {
  const { folder, remove } = scratchFolder()
  const words = [process.execPath, join(import.meta.dirname, '../../../node_modules'), image]
  execFileSync('sh', ['-ec', script, 'sh', ...words], { cwd: folder, env: { ...process.env, DOCKER_HOST: host } })
  remove()
}
