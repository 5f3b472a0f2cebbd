/**
 * The fake GitHub on loopback, with a stand-in for the runner that needs curl. As a program, it is for trying `leasehold runners` by hand:
 * `node test/support/github/server.ts [PORT]`.
 */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { sha256 } from '../../../src/lib/sha256.ts'
import { dummyToken, fakeGitHub } from './fake.ts'

/**
 * Like the real runner, it unsets its secret, exits with 0 when its registration is gone, keeps retrying while GitHub is unreachable, and
 * writes its errors to `_diag` too.
 */
const runScript = (origin) => `#!/bin/sh
secret=$ACTIONS_RUNNER_INPUT_JITCONFIG
unset ACTIONS_RUNNER_INPUT_JITCONFIG
post() { { echo "$secret"; cat; } | curl --noproxy '*' -fsS --data-binary @- "${origin}/runner/$1"; }
say() { echo "$1"; mkdir -p _diag; echo "[$(date -u '+%F %TZ') ERR  Terminal] $1" >> _diag/Runner_1.log; }
until job=$(post listen < /dev/null); do
  [ $? != 22 ] || { say 'The runner registration was not found.'; exit 0; }
  say 'Runner connect error. Retrying until reconnected.'
  sleep 30
done
output=$(sh -c "$job" 2>&1)
printf '%s' "$output" | post "finish/$?"
`

export const writeRunner = (folder, script, listener = '#!/bin/sh\necho 2.0.0\n') => {
  mkdirSync(join(folder, 'bin'), { recursive: true })
  writeFileSync(join(folder, 'run.sh'), script, { mode: 0o755 })
  writeFileSync(join(folder, 'bin/Runner.Listener'), listener, { mode: 0o755 })
}

const archiveOf = (script, listener) => {
  const folder = mkdtempSync(join(tmpdir(), 'lh-runner-'))
  try {
    writeRunner(folder, script, listener)
    return execFileSync('tar', ['-czC', folder, '.'])
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** A job's `run` is a shell script, and its `output` is what that printed. */
export const startGitHub = async (port = 0) => {
  const fake = fakeGitHub()
  let archive
  const offer = (bytes) => {
    archive = bytes
    const download = {
      download_url: `${fake.origin}/runner.tar.gz`,
      temp_download_token: 'dummy-download',
      sha256_checksum: sha256(archive),
    }
    fake.downloads = ['x64', 'arm64'].map((architecture) => ({
      os: 'linux',
      architecture,
      filename: `actions-runner-linux-${architecture}-2.0.0.tar.gz`,
      ...download,
    }))
  }
  const publish = (script, listener) => offer(archiveOf(script, listener))
  const jobView = ({ runner, set: _set, ...job }) => ({ ...job, runner: runner?.name })

  const ofRunner = async (action, body, signal) => {
    const [secret, ...output] = body.split('\n')
    if (action !== 'listen') {
      const job = fake.jobs.find(({ runner }) => runner?.secret === secret)
      fake.finish(Object.assign(job, { output: output.join('\n') }), action === 'finish/0' ? 'succeeded' : 'failed')
      return { status: 200 }
    }
    const runner = fake.connect(secret)
    while (runner && !runner.job && fake.runners.has(runner.id) && !signal.aborted) await sleep(20)
    if (runner && signal.aborted) runner.online = false
    return runner?.job ? { status: 200, text: runner.job.run ?? ':' } : { status: 404 }
  }
  const answer = async (request, signal) => {
    const { method, headers } = request
    const [url, body] = [new URL(request.url, fake.origin), await text(request)]
    if (url.pathname.startsWith('/runner/')) return ofRunner(url.pathname.slice('/runner/'.length), body, signal)
    if (url.pathname.startsWith('/real/')) return fake.answerRunner({ method, url, headers, body, signal })
    if (url.pathname === '/runner.tar.gz')
      return headers.authorization === 'Bearer dummy-download'
        ? { status: 200, text: archive, fault: fake.downloadFaults.shift() }
        : { status: 401 }
    if (!url.pathname.startsWith('/jobs')) return fake.answer({ method, url, headers, body, signal })
    if (method === 'POST') fake.queue(JSON.parse(body || '{}'))
    if (method === 'DELETE') fake.cancel(fake.jobs.find(({ id }) => id === Number(url.pathname.split('/')[2])))
    return {
      status: 200,
      text: `${JSON.stringify({ jobs: fake.jobs.map(jobView), runners: [...fake.runners.values()].map(({ name }) => name) }, null, 2)}\n`,
    }
  }
  const server = createServer((request, response) => {
    const closed = new AbortController()
    response.on('close', () => closed.abort())
    void answer(request, closed.signal)
      .catch((error) => ({ status: 400, text: error.message }))
      .then((reply) => {
        if (reply === null) return response.destroy()
        if (!reply.fault) return response.writeHead(reply.status, reply.headers).end(reply.text)
        response.writeHead(200, { 'content-length': reply.text.length })
        return response.write(reply.text.subarray(0, 50), () => reply.fault === 'cut' && response.destroy())
      })
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  fake.origin = `http://127.0.0.1:${server.address().port}`
  publish(runScript(fake.origin))
  return Object.assign(fake, {
    port: server.address().port,
    /** Replaces the runner's `run.sh` and `Runner.Listener` in the download. */
    publish,
    /** Replaces the whole download. */
    offer,
    /** What happens to the next downloads: `cut` or `stall`. */
    downloadFaults: [],
    stop: () => new Promise((resolve) => server.close(resolve).closeAllConnections()),
  })
}

if (import.meta.main) {
  const { origin } = Object.assign(await startGitHub(Number(process.argv[2] ?? 7480)), { sessionMs: 5000 })
  console.log(`# leasehold.yml
runners:
  leasehold: { github: "${origin}/acme", tokenEnv: FAKE_GITHUB_TOKEN, allowProcess: true }

# Start:  FAKE_GITHUB_TOKEN=${dummyToken} leasehold runners
# Queue:  curl ${origin}/jobs -d '{"name": "test", "run": "echo hello; sleep 5"}'
# List:   curl ${origin}/jobs
# Cancel: curl -X DELETE ${origin}/jobs/ID`)
}
