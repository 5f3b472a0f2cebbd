/** Runs a kubeconfig's credential plugin as kubectl does: once for all callers, with its prompts on stderr. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { parseMapping } from '../../lib/mapping.ts'
import { errorText, redact } from '../../lib/redact.ts'

/** The `exec` section of a kubeconfig's user. */
export interface Plugin {
  apiVersion?: string
  command: string
  args?: string[] | null
  env?: { name: string; value: string }[] | null
  installHint?: string
  interactiveMode?: string
  provideClusterInfo?: boolean
}

export interface PluginCluster {
  server: string
  caData?: string
  caFile?: string
  skipTLSVerify?: boolean
  tlsServerName?: string
  proxyUrl?: string
}

export interface Issued {
  token?: string
  clientCertificateData?: string
  clientKeyData?: string
  expirationTimestamp?: string
}

const clusterInfo = ({ server, caData, caFile, skipTLSVerify, tlsServerName, proxyUrl }: PluginCluster): object => ({
  server,
  'certificate-authority-data': caData ?? (caFile && readFileSync(caFile, 'base64')),
  'insecure-skip-tls-verify': skipTLSVerify,
  'tls-server-name': tlsServerName,
  'proxy-url': proxyUrl,
})

/** Errors never quote the output, which may hold a token. */
const parse = (output: string): Issued | undefined => {
  const status = parseMapping(output)?.['status'] as Issued | undefined
  return status?.token || status?.clientKeyData ? status : undefined
}

interface Run {
  issued: Promise<Issued>
  /** The end of its stderr so far. */
  said: string
  waiting: number
  stop(): void
}

const start = (plugin: Plugin, cluster: PluginCluster): Run => {
  const { apiVersion, command, installHint } = plugin
  const interactive = plugin.interactiveMode !== 'Never' && process.getBuiltinModule('node:tty').isatty(0)
  const spec = { interactive, ...(plugin.provideClusterInfo ? { cluster: clusterInfo(cluster) } : {}) }
  const given = Object.fromEntries((plugin.env ?? []).map(({ name, value }) => [name, value]))
  const env = { ...process.env, ...given, KUBERNETES_EXEC_INFO: JSON.stringify({ apiVersion, kind: 'ExecCredential', spec }) }
  const child = spawn(command, plugin.args ?? [], { env, stdio: [interactive ? 'inherit' : 'ignore', 'pipe', 'pipe'] })
  let output = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => (output += text))
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    run.said = (run.said + redact(text)).slice(-500)
    process.stderr.write(redact(text))
  })
  const finish = async (): Promise<Issued> => {
    const [status] = (await once(child, 'close').catch((error: unknown) => {
      throw new Error(`cannot be started (${errorText(error)})${installHint ? `: ${installHint}` : ''}`)
    })) as [number | null]
    const issued = status === 0 ? parse(output) : undefined
    if (!issued) throw new Error(status === 0 ? 'printed no JSON with credentials' : 'failed')
    return issued
  }
  const stop = (): void => {
    child.kill()
    // A process that the plugin started may keep its pipes open.
    for (const pipe of [child.stdout, child.stderr]) pipe.destroy()
    child.unref()
  }
  const run: Run = { issued: finish(), said: '', waiting: 0, stop }
  return run
}

/** Credentials are renewed this early, so that they do not expire on their way. */
const earlyMs = 10_000

/** @returns a function that gives current credentials. The plugin is stopped once every caller has given up. */
export const pluginRunner = (plugin: Plugin, cluster: PluginCluster): ((signal: AbortSignal) => Promise<Issued>) => {
  let issued: Issued | undefined
  let current: Run | undefined
  return async (signal) => {
    if (issued && !(Date.parse(issued.expirationTimestamp ?? '') < Date.now() + earlyMs)) return issued
    signal.throwIfAborted()
    const run = (current ??= start(plugin, cluster))
    run.waiting++
    const left = new AbortController()
    const aborted = once(signal, 'abort', { signal: left.signal }).then(() => Promise.reject(new Error('did not finish in time')))
    try {
      return (issued = await Promise.race([run.issued, aborted]))
    } catch (error) {
      const said = run.said.trim().replace(/\s+/g, ' ').replace(/\.$/, '')
      throw new Error(`the credential plugin ${plugin.command} ${errorText(error)}${said && `: ${said}`}`, { cause: error })
    } finally {
      left.abort()
      if (--run.waiting === 0) {
        current = undefined
        run.stop()
      }
    }
  }
}
