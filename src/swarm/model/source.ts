/** Where an application is declared: a repository, a revision of it, and the release file or chart in it. */
import { readChartSource, type ChartSource } from './chart/source.ts'
import { blame, mapping, text, type Reader } from './reader.ts'
import type { Path } from '../../lib/yaml/document.ts'
import { joinPath } from './repository-path.ts'

export interface Source {
  /** An HTTPS or SSH URL, or an absolute path on this machine. It never contains a password. */
  repoURL: string
  /** A branch, a tag or a full commit id. */
  revision: string
  /** A normalized path inside the repository; empty if `chart` is set. */
  releaseFile: string
  /** Absent when unset, so that existing applications keep their spec hash. */
  chart?: ChartSource
}

/** Reports errors and returns null if the source is invalid. */
export const readSource = (reader: Reader, path: Path, application: string): Source | null => {
  const given = mapping(reader, path, ['repoURL', 'revision', 'releaseFile', 'chart'])
  if (given === null) return null
  const isChart = (given['chart'] ?? null) !== null
  const chart = isChart ? readChartSource(reader, [...path, 'chart'], application) : null
  const repoURL = text(reader, [...path, 'repoURL'], 'Set the repository to an HTTPS or SSH URL, or an absolute path')
  const revision = text(reader, [...path, 'revision'], 'Set a branch, a tag or a commit')
  const named = text(reader, [...path, 'releaseFile'], isChart ? null : 'Set the path of the release file in the repository, or chart')
  if (isChart && named !== undefined) blame(reader, [...path, 'chart'], 'both releaseFile and chart are set', 'Use one of them', 'key')
  const repositoryWrong = repoURL === undefined ? null : repositoryProblem(repoURL)
  if (repositoryWrong) blame(reader, [...path, 'repoURL'], repositoryWrong.message, repositoryWrong.fix)
  const revisionWrong = revision === undefined ? null : revisionProblem(revision)
  if (revisionWrong) blame(reader, [...path, 'revision'], revisionWrong.message, revisionWrong.fix)
  const releaseFile = named === undefined ? undefined : joinPath('', named)
  if (releaseFile === null || releaseFile === '') {
    blame(
      reader,
      [...path, 'releaseFile'],
      `"${named}" is not a path inside the repository`,
      'Use a path relative to the repository root, without "..", such as deploy/releases.yaml',
    )
  }
  if (repoURL === undefined || revision === undefined || repositoryWrong || revisionWrong) return null
  if (chart !== null) return { repoURL, revision, releaseFile: '', chart }
  return releaseFile ? { repoURL, revision, releaseFile } : null
}

interface Problem {
  message: string
  fix: string
}

const login = String.raw`\w[\w.-]*@[A-Za-z0-9][A-Za-z0-9.-]*`
const sshUrl = new RegExp(String.raw`^ssh://${login}(?::\d{1,5})?/[\w~][\w.~/+-]*$`)
const scpUrl = new RegExp(String.raw`^(${login}):/?([\w~][\w.~/+-]*)$`)

/** `git@host:path` as `ssh://git@host/path`, for matching credentials. Null if it is not an SSH remote. */
export const asSshUrl = (repoURL: string): string | null =>
  sshUrl.test(repoURL) ? repoURL : scpUrl.test(repoURL) ? repoURL.replace(scpUrl, 'ssh://$1/$2') : null

/** Returns null for a usable URL. The message never repeats the URL, which may contain a credential. */
export const repositoryProblem = (repoURL: string): Problem | null => {
  if (/[\s\p{Cc}]/u.test(repoURL)) return { message: 'repoURL contains whitespace', fix: 'Remove the whitespace' }
  if (repoURL.startsWith('/')) {
    return repoURL.split('/').includes('..') ? { message: 'repoURL contains ".."', fix: 'Use the resolved path' } : null
  }
  if (asSshUrl(repoURL) !== null) return null
  if (!repoURL.startsWith('https://')) {
    const fix = 'Use https://host/path, ssh://user@host/path or user@host:path, without a password'
    return { message: 'repoURL is neither an HTTPS or SSH URL nor an absolute path', fix }
  }
  const rest = repoURL.slice('https://'.length)
  if (rest.split('/')[0]?.includes('@')) {
    return { message: 'repoURL contains a credential', fix: 'Move the credential to the credentials file' }
  }
  if (!/^[A-Za-z0-9.-]+(?::\d{1,5})?\/[^?#]+$/.test(rest))
    return { message: 'repoURL is not a valid repository URL', fix: 'Use https://host/path' }
  return null
}

/** Applies git's rules for branch and tag names, so that a revision is never read as an option or an expression. */
export const revisionProblem = (revision: string): Problem | null => {
  const plain = /^[^\s\p{Cc}~^:?*[\\]+$/u.test(revision) && !revision.includes('..') && !revision.includes('@{') && !revision.includes('//')
  if (plain && !/^[-/.]|[/.]$|\.lock$/.test(revision) && revision.length <= 250) return null
  return { message: `"${revision.slice(0, 100)}" is not a valid revision`, fix: 'Use a branch, a tag, or a full commit id' }
}
