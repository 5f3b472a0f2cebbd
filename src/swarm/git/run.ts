/**
 * Runs git in isolation: no system or user configuration, hooks, helpers or prompts, one protocol, and limits on time and size.
 * Repositories are untrusted, and so is any output that they cause.
 */
import { spawn } from 'node:child_process'
import { redact } from '../../lib/redact.ts'
import { explainSsh, sshEnvironment, type SshAccess } from './ssh.ts'

export interface GitLimits {
  /** For one call. */
  timeoutMs: number
  /** The size limit for any file that git writes. A fetch arrives as one pack file. */
  mostBytes: number
}

/** Passed in git's environment, because every process can read a command line. */
export interface HttpsCredential {
  username: string
  password: string
}
export type GitCredential = HttpsCredential | { keyFile: string }

export interface GitCall {
  /** The bare repository. */
  folder: string
  args: readonly string[]
  /** The only allowed transport; null allows none. */
  protocol: 'https' | 'ssh' | 'file' | null
  limits: GitLimits
  /** The credential is sent only to this URL. */
  credential?: { url: string; value: HttpsCredential }
  ssh?: SshAccess
  /** This process's environment. Only PATH, proxies and certificates are passed on. */
  environment: Readonly<Record<string, string | undefined>>
  signal?: AbortSignal
}

export type GitOutcome = { ok: true; stdout: Buffer } | { ok: false; message: string }

const passedOn = ['PATH', 'https_proxy', 'HTTPS_PROXY', 'no_proxy', 'NO_PROXY', 'SSL_CERT_FILE', 'SSL_CERT_DIR', 'GIT_SSL_CAINFO']
const mostOutput = 32 * 1024 * 1024
const mostErrors = 16 * 1024

const settings = (protocol: GitCall['protocol']): string[] =>
  [
    'core.hooksPath=/dev/null',
    'core.attributesFile=/dev/null',
    'core.fsmonitor=false',
    'core.symlinks=false',
    'core.alternateRefsCommand=',
    'credential.helper=',
    'protocol.allow=never',
    ...(protocol === null ? [] : [`protocol.${protocol}.allow=always`]),
    'http.followRedirects=false',
    'http.lowSpeedLimit=1000',
    'http.lowSpeedTime=30',
    'transfer.fsckObjects=true',
    'fetch.unpackLimit=1',
    'fetch.recurseSubmodules=false',
    'submodule.recurse=false',
    'gc.auto=0',
    'maintenance.auto=false',
    'pack.threads=1',
  ].flatMap((one) => ['-c', one])

const environmentOf = ({ environment, folder, protocol, credential, ssh }: GitCall): Record<string, string> => ({
  ...Object.fromEntries(passedOn.flatMap((name) => (environment[name] === undefined ? [] : [[name, environment[name]]]))),
  // Debian's git ignores OpenSSL's variables.
  ...(environment['SSL_CERT_FILE'] && !environment['GIT_SSL_CAINFO'] && { GIT_SSL_CAINFO: environment['SSL_CERT_FILE'] }),
  ...(environment['SSL_CERT_DIR'] && { GIT_SSL_CAPATH: environment['SSL_CERT_DIR'] }),
  HOME: folder,
  XDG_CONFIG_HOME: folder,
  LC_ALL: 'C',
  GIT_DIR: folder,
  GIT_CONFIG_NOSYSTEM: '1',
  GIT_CONFIG_SYSTEM: '/dev/null',
  GIT_CONFIG_GLOBAL: '/dev/null',
  GIT_ATTR_NOSYSTEM: '1',
  GIT_NO_REPLACE_OBJECTS: '1',
  GIT_NO_LAZY_FETCH: '1',
  GIT_TERMINAL_PROMPT: '0',
  GIT_ASKPASS: '/bin/false',
  SSH_ASKPASS: '/bin/false',
  GIT_SSH_COMMAND: '/bin/false',
  GIT_PROTOCOL_FROM_USER: '0',
  GIT_ALLOW_PROTOCOL: protocol ?? '',
  ...(ssh && sshEnvironment(ssh)),
  ...(credential && {
    GIT_CONFIG_COUNT: '1',
    GIT_CONFIG_KEY_0: `http.${credential.url}.extraHeader`,
    GIT_CONFIG_VALUE_0: `Authorization: Basic ${Buffer.from(`${credential.value.username}:${credential.value.password}`).toString('base64')}`,
  }),
})

/** Never throws. Its message is one redacted line that may be shown. */
export const runGit = (call: GitCall): Promise<GitOutcome> =>
  new Promise((resolve) => {
    const { limits, args, credential } = call
    const blocks = String(Math.ceil(limits.mostBytes / 512))
    // The shell sets the file size limit, and git's children inherit it. With SIGXFSZ ignored, git reports the error itself.
    const child = spawn(
      '/bin/sh',
      ['-c', 'trap "" XFSZ; ulimit -f "$1" && shift && exec git "$@"', 'sh', blocks, ...settings(call.protocol), ...args],
      {
        cwd: '/',
        env: environmentOf(call),
        stdio: ['ignore', 'pipe', 'pipe'],
        // Its own process group, so that git's HTTPS helpers are killed with it.
        detached: true,
      },
    )
    const output: Buffer[] = []
    let size = 0
    let errors = ''
    let ended: string | null = null
    const end = (why: string): void => {
      ended ??= why
      try {
        if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL')
      } catch {
        // It has already exited.
      }
    }
    const timer = setTimeout(() => end(`git timed out after ${limits.timeoutMs / 1000} s`), limits.timeoutMs)
    const stop = (): void => end('stopped')
    call.signal?.addEventListener('abort', stop, { once: true })
    if (call.signal?.aborted) stop()
    child.stdout.on('data', (part: Buffer) => {
      size += part.length
      if (size > mostOutput) end('git output exceeded the size limit')
      else output.push(part)
    })
    child.stderr.setEncoding('utf8').on('data', (part: string) => void (errors = `${errors}${part}`.slice(0, mostErrors)))
    const finish = (outcome: GitOutcome): void => {
      clearTimeout(timer)
      call.signal?.removeEventListener('abort', stop)
      resolve(outcome)
    }
    child.on('error', (error) => finish({ ok: false, message: `cannot start git: ${error.message}` }))
    child.on('close', (code) => {
      if (ended !== null) finish({ ok: false, message: ended })
      else if (code === 0) finish({ ok: true, stdout: Buffer.concat(output) })
      else finish({ ok: false, message: (call.ssh && explainSsh(errors, call.ssh)) ?? explain(errors, code, limits, credential) })
    })
  })

const explain = (errors: string, code: number | null, limits: GitLimits, credential: GitCall['credential']): string => {
  if (/File too large/.test(errors)) return `the repository is larger than ${Math.round(limits.mostBytes / 1024 / 1024)} MiB`
  if (/could not read Username|Authentication failed|returned error: 401/.test(errors)) {
    return credential ? 'the repository rejected the credential' : 'the repository requires a credential or does not exist'
  }
  const redirect = /returned error: (30\d)/.exec(errors)?.[1]
  if (redirect !== undefined)
    return `the server redirected the request (HTTP ${redirect}), and redirects are not followed: use the final URL, which may end in .git`
  if (/certificate verif|SSL certificate problem/.test(errors))
    return "cannot verify the server's certificate: for a private CA, set SSL_CERT_FILE to its certificate"
  if (/transport '\w*' not allowed/.test(errors)) return 'the repository cannot be reached over an allowed protocol'
  const line = errors.split('\n').find((one) => /^(?:fatal|error):/.test(one)) ?? errors.split('\n').find((one) => one.trim() !== '')
  const plain = redact((line ?? `git exited with ${code ?? 'a signal'}`).replace(/[\p{Cc}\s]+/gu, ' ').trim())
  return plain.length > 300 ? `${plain.slice(0, 300)}…` : plain
}
