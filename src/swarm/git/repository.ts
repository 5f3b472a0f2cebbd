/** A source repository: fetched into a cache with depth 1, and read at exactly that commit. */
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { makeFolder } from '../../lib/make-folder.ts'
import { sha256 } from '../../lib/sha256.ts'
import { asSshUrl, repositoryProblem, revisionProblem } from '../model/source.ts'
import type { FileTree } from '../file-tree.ts'
import { commitTree, parseTree } from './commit-tree.ts'
import { runGit, type GitCall, type GitCredential, type GitLimits, type GitOutcome } from './run.ts'

export interface RepositoryOptions {
  /** An HTTPS or SSH URL, or an absolute path. */
  url: string
  /** The cache folder, with a subfolder for each repository. */
  cache: string
  credential: GitCredential | null
  /** The pinned host keys of SSH remotes. */
  knownHostsFile?: string | undefined
  limits: GitLimits
  environment: GitCall['environment']
}

export type FetchResult = { ok: true; commit: string; tree: FileTree; fetched: boolean } | { ok: false; message: string }

export interface Repository {
  /** The current files of a branch, tag or commit. Fetches only what the cache lacks. */
  fetch(revision: string, signal?: AbortSignal): Promise<FetchResult>
}

export const defaultLimits: GitLimits = { timeoutMs: 120_000, mostBytes: 256 * 1024 * 1024 }

/** With more packs than this, the cache is recreated. Nothing else discards old commits. */
const mostPacks = 50
const wholeId = /^[0-9a-f]{40}(?:[0-9a-f]{24})?$/

const refuse = (message: string): { ok: false; message: string } => ({ ok: false, message })

export const openRepository = (options: RepositoryOptions): Repository => {
  const { url, credential, knownHostsFile, limits, environment } = options
  const folder = join(options.cache, sha256(url).slice(0, 24))
  const protocol = url.startsWith('/') ? 'file' : asSshUrl(url) === null ? 'https' : 'ssh'
  const keyFile = credential !== null && 'keyFile' in credential ? credential.keyFile : undefined
  const local = (args: readonly string[]): Promise<GitOutcome> => runGit({ folder, args, protocol: null, limits, environment })
  // A local repository may belong to another user. Serving it runs no hook or command from its configuration.
  const serving = protocol === 'file' ? ['--upload-pack=git -c "safe.directory=*" upload-pack'] : []
  const remote = ([command = '', ...rest]: readonly string[], signal: AbortSignal | undefined): Promise<GitOutcome> =>
    runGit({
      folder,
      args: [command, ...serving, ...rest],
      protocol,
      limits,
      environment,
      ...(credential && 'password' in credential && protocol === 'https' && { credential: { url, value: credential } }),
      ...(keyFile !== undefined && knownHostsFile !== undefined && { ssh: { keyFile, knownHostsFile } }),
      ...(signal && { signal }),
    })

  const create = async (format: string): Promise<GitOutcome> => {
    await rm(folder, { recursive: true, force: true })
    makeFolder(folder, 0o700)
    return await local(['init', '--quiet', '--bare', '--template=', '--initial-branch=none', `--object-format=${format}`, folder])
  }

  /** Recreates a cache that a killed git left locked, or that has too many packs. */
  const prepare = async (): Promise<GitOutcome> => {
    const names = await readdir(folder, { recursive: true }).catch((): string[] => [])
    const locked = names.some((one) => one.endsWith('.lock') || /(?:^|\/)tmp_/.test(one))
    const packs = names.filter((one) => one.endsWith('.pack')).length
    return names.includes('HEAD') && !locked && packs <= mostPacks ? { ok: true, stdout: Buffer.alloc(0) } : await create('sha1')
  }

  /** The cache must use the remote's hash function, which the length of a commit id shows. */
  const matchFormat = async (commit: string): Promise<GitOutcome> => {
    const format = commit.length === 64 ? 'sha256' : 'sha1'
    const current = await local(['rev-parse', '--show-object-format'])
    return current.ok && current.stdout.toString().trim() === format ? current : await create(format)
  }

  const commitOf = async (name: string): Promise<string | null> => {
    const found = await local(['rev-parse', '--verify', '--quiet', '--end-of-options', `${name}^{commit}`])
    const id = found.ok ? found.stdout.toString().trim() : ''
    return wholeId.test(id) ? id : null
  }

  const pin = async (
    revision: string,
    signal: AbortSignal | undefined,
  ): Promise<{ ok: true; commit: string; fetched: boolean } | { ok: false; message: string }> => {
    let wanted = { name: revision, commit: revision }
    if (wholeId.test(revision)) {
      if (await commitOf(revision)) return { ok: true, commit: revision, fetched: false }
    } else {
      const listed = await remote(['ls-remote', '--quiet', '--', url, ...namesOf(revision).flatMap((one) => [one, `${one}^{}`])], signal)
      if (!listed.ok) return listed
      const found = chosen(listed.stdout.toString(), revision)
      if (!found.ok) return found
      if (await commitOf(found.commit)) return { ok: true, commit: found.commit, fetched: false }
      wanted = found
    }
    const matching = await matchFormat(wanted.commit)
    if (!matching.ok) return matching
    const kept = `refs/leasehold/${sha256(revision).slice(0, 16)}`
    const flags = ['--quiet', '--depth=1', '--no-tags', '--no-recurse-submodules', '--no-write-fetch-head', '--no-auto-gc', '--force']
    const fetched = await remote(['fetch', ...flags, '--', url, `${wanted.name}:${kept}`], signal)
    if (!fetched.ok) return fetched
    const commit = await commitOf(kept)
    if (commit === null) return refuse(`${revision} is not a commit`)
    return wholeId.test(revision) && commit !== revision
      ? refuse(`the repository returned ${commit} for ${revision}`)
      : { ok: true, commit, fetched: true }
  }

  /** Objects never change, so those of the latest commit are read from git only once. */
  let objects = { commit: '', outputs: new Map<string, GitOutcome>() }
  const readObject = async (args: readonly string[]): Promise<GitOutcome> => {
    const [{ outputs }, key] = [objects, args.join(' ')]
    const outcome = outputs.get(key) ?? (await local(args))
    if (outcome.ok) outputs.set(key, outcome)
    return outcome
  }

  const fetchNow = async (revision: string, signal: AbortSignal | undefined): Promise<FetchResult> => {
    const problem = repositoryProblem(url) ?? revisionProblem(revision)
    if (problem) return refuse(problem.message)
    if (protocol === 'ssh' && knownHostsFile === undefined) return refuse('an SSH remote needs pinned host keys: set gitKnownHosts')
    if (protocol === 'ssh' && keyFile === undefined)
      return refuse(`no SSH key is configured for it: add the line "${asSshUrl(url)} /path/to/key" to the gitCredentials file`)
    const ready = await prepare()
    if (!ready.ok) return ready
    const pinned = await pin(revision, signal)
    if (!pinned.ok) return pinned
    if (objects.commit !== pinned.commit) objects = { commit: pinned.commit, outputs: new Map() }
    const listed = await readObject(['ls-tree', '-r', '-l', '-z', '--full-tree', pinned.commit])
    const entries = listed.ok ? parseTree(listed.stdout.toString()) : null
    if (!listed.ok || entries === null) return refuse(listed.ok ? 'cannot list the files of the commit' : listed.message)
    const tree = commitTree(`${url}@${pinned.commit.slice(0, 12)}`, entries, (object) => readObject(['cat-file', 'blob', object]))
    return { ok: true, commit: pinned.commit, tree, fetched: pinned.fetched }
  }

  let last: Promise<unknown> = Promise.resolve()
  return {
    fetch: (revision, signal) => {
      // One fetch at a time: git locks its files, so a concurrent one would fail.
      const result = last.then(() => fetchNow(revision, signal))
      last = result.catch(() => undefined)
      return result
    },
  }
}

const namesOf = (revision: string): string[] =>
  revision.startsWith('refs/') ? [revision] : [`refs/heads/${revision}`, `refs/tags/${revision}`]

/** An annotated tag is listed twice: as the tag, and with `^{}` as what it points to. */
const chosen = (listing: string, revision: string): { ok: true; name: string; commit: string } | { ok: false; message: string } => {
  const ids = new Map(
    listing
      .split('\n')
      .flatMap((line) => (/^[0-9a-f]{40,64}\t/.test(line) ? [[line.split('\t')[1] as string, line.split('\t')[0] as string]] : [])),
  )
  const found = namesOf(revision).filter((one) => ids.has(one))
  const [name] = found
  if (name === undefined) return refuse(`the repository has no branch or tag ${revision}`)
  if (found.length > 1) return refuse(`${revision} is both a branch and a tag: use ${found.join(' or ')}`)
  return { ok: true, name, commit: ids.get(`${name}^{}`) ?? (ids.get(name) as string) }
}
