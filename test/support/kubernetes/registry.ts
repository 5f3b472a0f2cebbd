/** Serves the image that `cluster.sh` has built in the working directory, inside the cluster's network namespace. */
import { hash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'

const blobs = new Map()
const add = (kind, bytes) => {
  const descriptor = { mediaType: `application/vnd.oci.image.${kind}`, digest: `sha256:${hash('sha256', bytes)}`, size: bytes.length }
  blobs.set(descriptor.digest, { ...descriptor, bytes })
  return descriptor
}
const parts = { config: add('config.v1+json', readFileSync('image.json')), layers: [add('layer.v1.tar', readFileSync('layer.tar'))] }
const manifest = add('manifest.v1+json', Buffer.from(JSON.stringify({ schemaVersion: 2, ...parts })))

createServer(({ url }, response) => {
  const blob = blobs.get(url === '/v2/busybox/manifests/1' ? manifest.digest : url.split('/').at(-1))
  if (existsSync('registry-down')) return response.writeHead(503).end()
  if (!blob) return response.writeHead(404).end()
  return response
    .writeHead(200, { 'content-type': blob.mediaType, 'content-length': blob.size, 'docker-content-digest': blob.digest })
    .end(blob.bytes)
}).listen(5000, '127.0.0.1')
