/** A real one-node Kubernetes cluster, reached only through loopback proxies that can inject faults. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { rmdir } from 'node:fs/promises'
import { Agent, createServer, request } from 'node:https'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pipeline } from 'node:stream'
import { text } from 'node:stream/consumers'
import { connect } from 'node:tls'
import { promisify } from 'node:util'
import { hex } from '../../../src/lib/ids.ts'
import { serviceOr } from '../services/skip.ts'
import { until } from '../until.ts'

const programs = join(import.meta.dirname, '../../../.tmp/k8s/bin')
export const image = 'leasehold.invalid/busybox:1'

export const kubernetesSuite = serviceOr(
  'a Kubernetes cluster (as root)',
  process.getuid() === 0 && [join(programs, 'kubelet'), '/usr/bin/containerd', '/usr/lib/cni/bridge'].every(existsSync),
  'apt-get install containerd containernetworking-plugins busybox-static && micromamba create -p .tmp/k8s -c conda-forge kubernetes-server kubernetes-client etcd',
)

/** Those of containerd's pods, deepest first. They outlive the cluster's namespaces. */
const controlGroups = () => globSync('/sys/fs/cgroup/{,*/}k8s.io{,/*/}').toSorted().toReversed()

const removed = (group) =>
  rmdir(group).then(
    () => true,
    ({ code }) => code === 'ENOENT',
  )

const boot = async (archives) => {
  const folder = mkdtempSync(join(tmpdir(), 'lh-k8s-'))
  const before = new Set(controlGroups())
  const namespaces = ['--net', '--pid', '--uts', '--ipc', '--mount-proc', '--fork', '--kill-child']
  const child = spawn('setpriv', ['--pdeathsig=KILL', 'unshare', ...namespaces, join(import.meta.dirname, 'cluster.sh'), ...archives], {
    cwd: folder,
    env: { ...process.env, PATH: `${programs}:${dirname(process.execPath)}:${process.env.PATH}:/usr/sbin:/sbin` },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const [errors, closed] = [text(child.stderr), once(child, 'close')]
  const stop = async () => {
    const groups = controlGroups().filter((group) => !before.has(group))
    child.kill('SIGKILL')
    await closed
    for (const group of groups) await until(() => removed(group), `${group} is empty`)
    rmSync(folder, { recursive: true, force: true })
  }
  if (await Promise.race([once(child.stdout, 'data').then(() => true), closed.then(() => false)])) return { folder, stop, pid: child.pid }
  await stop()
  throw new Error(`the cluster did not start:\n${await errors}`)
}

/**
 * Takes about 15 s. `LEASEHOLD_TEST_KUBERNETES` names a folder in which `cluster.sh` runs already.
 * @param archives images to load, as `docker save` writes them
 */
export const startCluster = async (archives: string[] = []) => {
  const running = process.env.LEASEHOLD_TEST_KUBERNETES
  const { folder, stop, pid } = running ? { folder: running, stop: async () => {} } : await boot(archives)
  const [cert, key, adminToken] = ['tls.crt', 'tls.key', 'token'].map((name) => readFileSync(join(folder, name), 'utf8').trim())
  const upstream = { host: '127.0.0.1', ca: cert }
  const socketPath = join(folder, 'api')
  const agent = new Agent({ keepAlive: true })
  const exchange = (method, path, headers, body) =>
    new Promise<{ status; headers; body }>((resolve, reject) => {
      const sized = { ...headers, 'accept-encoding': 'identity', 'content-length': Buffer.byteLength(body) }
      request({ ...upstream, socketPath, agent, method, path, headers: sized }, (response) => resolve(response))
        .on('error', reject)
        .end(body)
    })

  /** A request as the cluster's admin. */
  const api = async (method, path, body?) => {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
    const headers = { authorization: `Bearer ${adminToken}`, 'content-type': type }
    const response = await exchange(method, path, headers, body ? JSON.stringify(body) : '')
    const answer = JSON.parse(await text(response))
    if (response.statusCode >= 300) throw Object.assign(new Error(answer.message), { status: response.statusCode })
    return answer
  }

  /**
   * A fault gets each request and `forward(path?, body?)`, which resolves with the real `{ status, body }`. It returns such an answer, 'drop', or
   * undefined to leave the request alone.
   */
  const proxy = async () => {
    const faults = new Set<(request, forward) => unknown>()
    const sockets = new Set()
    const upgraded = []
    const serve = async (incoming, outgoing) => {
      const { method, url, headers } = incoming
      const body = Buffer.concat(await Array.fromAsync(incoming))
      const forward = async (path = url, sent = body) => {
        const response = await exchange(method, path, headers, sent)
        return { status: response.statusCode, body: await text(response) }
      }
      for (const fault of faults) {
        const answer = await fault({ line: `${method} ${url}`, url, body: body.toString() }, forward)
        if (answer === 'drop') return outgoing.destroy()
        if (answer) return outgoing.writeHead(answer.status, { 'content-type': 'application/json' }).end(answer.body)
      }
      const response = await exchange(method, url, headers, body)
      pipeline(response, outgoing.writeHead(response.statusCode, response.headers), () => {})
    }
    const server = createServer({ cert, key, maxHeaderSize: 1 << 20 }, (a, b) => void serve(a, b).catch(() => b.destroy()))
    server.on('connection', (socket) => sockets.add(socket.on('close', () => sockets.delete(socket))))
    server.on('upgrade', ({ method, url, headers }, near) => {
      const far = connect({ ...upstream, path: socketPath })
      const lines = Object.entries(headers).map(([name, value]) => `${name}: ${String(value)}\r\n`)
      far.write(`${method} ${url} HTTP/1.1\r\n${lines.join('')}\r\n`)
      pipeline(near, far, near, () => {})
      upgraded.push(near, far)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { port } = server.address()
    return {
      port,
      /** @returns a function that removes the fault */
      inject: (fault) => (faults.add(fault), async () => void faults.delete(fault)),
      /** Writes a kubeconfig for this proxy, and returns its path. */
      kubeconfig({ token = adminToken, user = { token }, namespace = 'default', context = 'test' } = {}) {
        const cluster = { server: `https://127.0.0.1:${port}`, 'certificate-authority': join(folder, 'tls.crt') }
        const file = join(folder, `kubeconfig-${hex(4)}`)
        const contexts = [{ name: context, context: { cluster: 'test', user: 'test', namespace } }]
        const config = { clusters: [{ name: 'test', cluster }], users: [{ name: 'test', user }], contexts, 'current-context': context }
        writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'Config', ...config }))
        return file
      },
      stall: () => upgraded.splice(0).forEach((socket) => socket.unpipe()),
      cut: () => sockets.forEach((socket) => socket.destroy()),
      close: () => new Promise((resolve) => (server.close(resolve), sockets.forEach((socket) => socket.destroy()))),
    }
  }

  const plain = await proxy()
  const kubeconfig = plain.kubeconfig()
  const options = { env: { KUBECONFIG: kubeconfig, HOME: folder }, maxBuffer: 1 << 26 }
  return {
    folder,
    api,
    proxy,
    /** The admin's. */
    kubeconfig,
    kubectl: async (...words) => (await promisify(execFile)(join(programs, 'kubectl'), words, options)).stdout,
    /** Cuts the API server off from the kubelet, inside the cluster's own network namespace. @returns a function that undoes it */
    async blockKubelet() {
      const rule = 'OUTPUT -p tcp --dport 10250 -j REJECT --reject-with tcp-reset'.split(' ')
      const change = (verb) => promisify(execFile)('nsenter', [`--net=/proc/${pid}/ns/net`, '/usr/sbin/iptables', verb, ...rule])
      await change('-I')
      return () => change('-D')
    },
    /** A new namespace in which pods can be created. */
    async namespace(name = `test-${hex(4)}`, labels = {}) {
      await api('POST', '/api/v1/namespaces', { metadata: { name, labels } })
      await until(() => api('GET', `/api/v1/namespaces/${name}/serviceaccounts/default`).catch(() => null), `${name} has a service account`)
      return name
    },
    async stop() {
      await plain.close()
      agent.destroy()
      await stop()
    },
  }
}
