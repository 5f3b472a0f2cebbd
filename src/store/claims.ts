/**
 * Local claim files, one per lease: `<data>/claims/<lease>.json`. A write creates a temporary file, syncs it, renames it and syncs the
 * folder. It runs under the claim's lock, and replaces only the revision that the writer read.
 */
import { randomBytes } from 'node:crypto'
import { closeSync, constants, existsSync, fstatSync, openSync, readdirSync, readFileSync, readSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { closeShared } from '../lib/remote/shared-ssh.ts'
import { hex } from '../lib/ids.ts'
import { sshKeyPair } from '../lib/ssh-key.ts'
import { syncPath } from '../lib/sync-path.ts'
import { notesOf } from '../model/direct/auto-cleanup.ts'
import { checkClaim, sameClaim, type Claim, type ClaimRead } from '../model/direct/claim-file.ts'
import { isLeaseId } from '../model/ids.ts'
import type { StayFacts, Use } from '../model/lease/stay.ts'
import type { UnsavedResult } from '../model/repo/unsaved.ts'
import { withClaimLock } from './claim-lock.ts'
import { detachedRecord } from './detached.ts'
import { replaceFile, temporaryPattern } from './replace-file.ts'
import { lockRun, type RunKind, useOf } from './run-locks.ts'
import { unsavedRecord } from './unsaved.ts'

const maximumClaimBytes = 1024 * 1024
const maximumProblems = 100

export interface ClaimProblem {
  file: string
  problem: string
}
export interface ClaimList {
  claims: Claim[]
  /** At most 100. */
  problems: ClaimProblem[]
  problemsOmitted: number
}

/** Someone else wrote or removed the claim since it was read: nothing was changed. */
export class ClaimChanged extends Error {
  readonly code = 'claim_changed'
}

/** One claim while its lock is held. The methods are those of `ClaimStore`. */
export interface LockedClaim {
  leaseID: string
  path: string
  read(): ClaimRead
  write(expected: Claim | null, next: Omit<Claim, 'revision'>): Claim
  remove(expected: Claim): boolean
  /** The public half of the lease's SSH key pair, which is created on the first call. */
  sshPublicKey(): string
  /** Counts this process as running a command in the box, until it calls the result or dies. */
  lockRun(kind?: RunKind): Promise<() => void>
  use(): Promise<Use>
}

export interface ClaimStore {
  folder: string
  /** The holder's own files for a lease. They are deleted with its claim. */
  privateFiles(leaseID: string): { folder: string; sshKey: string; synced: string }
  /** Of every checkout, including those of runs that are under way. Takes no lock. Throws if they cannot be read. */
  unsavedResults(leaseID: string): UnsavedResult[]
  /** The recorded results that may exist only in the box. Takes no lock. Throws if they cannot be read. */
  resultFacts(leaseID: string): Pick<StayFacts, 'unsavedAt' | 'detached'>
  /** Reads without a lock. */
  read(leaseID: string): ClaimRead
  /** Takes no lock and creates nothing. A bad file does not hide the others. */
  list(): ClaimList
  /** Lease ids that have a claim file, unread. */
  ids(): string[]
  /** Replaces exactly `expected` (null: no claim) and returns the stored claim with its new revision. Throws `ClaimChanged`. */
  write(expected: Claim | null, next: Omit<Claim, 'revision'>): Promise<Claim>
  /** Deletes the claim if it equals `expected` in every field. False: it was already gone. Throws `ClaimChanged`. */
  remove(expected: Claim): Promise<boolean>
  /** Holds the claim's lock for all of `work`, which may call a provider. Throws `ClaimLockTimeout`. */
  locked<T>(leaseID: string, work: (file: LockedClaim) => Promise<T> | T, timeoutMs?: number): Promise<T>
}

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code

export const openClaims = (data: string): ClaimStore => {
  const folder = join(data, 'claims')
  const fileOf = (leaseID: string): string => {
    if (!isLeaseId(leaseID)) throw new TypeError(`not a lease id: ${leaseID}`)
    return join(folder, `${leaseID}.json`)
  }
  const locks = join(data, 'claim-locks')
  const lockOf = (leaseID: string): string => join(locks, `${leaseID}.json.lock`)
  const privateFiles: ClaimStore['privateFiles'] = (leaseID) => {
    const own = join(data, 'claim-files', basename(fileOf(leaseID), '.json'))
    return { folder: own, sshKey: join(own, 'id_ed25519'), synced: join(own, 'synced.json') }
  }
  const read = (leaseID: string): ClaimRead => readClaimFile(fileOf(leaseID), leaseID)
  const expectUnchanged = (leaseID: string, expected: Claim | null): boolean => {
    const stored = read(leaseID)
    if (stored.kind === 'bad') throw new ClaimChanged(`the claim of ${leaseID} ${stored.problem}; nothing was changed`)
    if (stored.kind === 'none') return expected === null
    if (expected === null || !sameClaim(stored.claim, expected)) {
      throw new ClaimChanged(`the claim of ${leaseID} was changed by another process; this command changed nothing`)
    }
    return true
  }
  const write: LockedClaim['write'] = (expected, next) => {
    if (!expectUnchanged(next.leaseID, expected)) {
      throw new ClaimChanged(`the claim of ${next.leaseID} was removed by another process; it was not written again`)
    }
    const claim: Claim = { ...next, revision: hex(16) }
    const check = checkClaim(claim, next.leaseID)
    if (!check.ok) throw new TypeError(`the claim to be written ${check.problem}`)
    replaceFile(fileOf(next.leaseID), `${JSON.stringify(claim, null, 2)}\n`)
    return claim
  }
  const remove: LockedClaim['remove'] = (expected) => {
    if (!expectUnchanged(expected.leaseID, expected)) return false
    rmSync(fileOf(expected.leaseID))
    syncPath(folder)
    return true
  }
  const locked: ClaimStore['locked'] = async (leaseID, work, timeoutMs) => {
    const path = fileOf(leaseID)
    return await withClaimLock(
      lockOf(leaseID),
      async (lock) => {
        try {
          return await work({
            leaseID,
            path,
            read: () => read(leaseID),
            write,
            remove,
            sshPublicKey: () => ensureKeyPair(privateFiles(leaseID).sshKey),
            lockRun: (kind) => lockRun(locks, leaseID, kind),
            use: () => useOf(locks, leaseID),
          })
        } finally {
          if (read(leaseID).kind === 'none') {
            closeShared(privateFiles(leaseID).folder, 'exit')
            rmSync(privateFiles(leaseID).folder, { recursive: true, force: true })
            lock.discard()
          }
        }
      },
      timeoutMs,
    )
  }
  const unsavedResults = (leaseID: string): UnsavedResult[] => {
    const found = read(leaseID)
    const entries = unsavedRecord(privateFiles(leaseID).folder).list()
    const results: UnsavedResult[] = entries.map(({ result }) => result)
    // Version 0.4 recorded only a time, in a label of the claim.
    const label = found.kind === 'claim' ? notesOf(found.claim).unsavedAt : undefined
    return label === undefined ? results : [{ kind: 'unknown', at: Number(label) }, ...results]
  }
  return {
    folder,
    privateFiles,
    unsavedResults,
    resultFacts: (leaseID) => ({
      unsavedAt: unsavedResults(leaseID).map(({ at }) => at),
      detached: detachedRecord(privateFiles(leaseID).folder).read()?.state ?? 'none',
    }),
    read,
    list: () => listFolder(folder),
    ids: () =>
      namesIn(folder)
        .filter((name) => name.endsWith('.json') && isLeaseId(name.slice(0, -5)))
        .map((name) => name.slice(0, -5)),
    locked,
    write: (expected, next) => locked(next.leaseID, (file) => file.write(expected, next)),
    remove: (expected) => locked(expected.leaseID, (file) => file.remove(expected)),
  }
}

/** The public half is written last, so a pair that a crash left incomplete was never sent and can be replaced. */
const ensureKeyPair = (file: string): string => {
  if (!existsSync(`${file}.pub`)) {
    const { publicKey, privateKey } = sshKeyPair(randomBytes(32))
    replaceFile(file, privateKey)
    replaceFile(`${file}.pub`, `${publicKey}\n`)
  }
  return readFileSync(`${file}.pub`, 'utf8').trim()
}

const readClaimFile = (file: string, leaseID: string): ClaimRead => {
  let descriptor: number
  try {
    // NOFOLLOW: a link could point to another user's file. NONBLOCK: a pipe must not hang a listing.
    descriptor = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return { kind: 'none' }
    return { kind: 'bad', problem: codeOf(error) === 'ELOOP' ? 'is a symbolic link' : `can't be opened (${codeOf(error)})` }
  }
  try {
    const facts = fstatSync(descriptor)
    if (!facts.isFile()) return { kind: 'bad', problem: 'is not a regular file' }
    if (facts.size > maximumClaimBytes) return { kind: 'bad', problem: 'is larger than 1 MiB' }
    const bytes = Buffer.allocUnsafe(facts.size + 1)
    let length = 0
    for (let got = -1; got !== 0 && length < bytes.length; length += got)
      got = readSync(descriptor, bytes, length, bytes.length - length, null)
    if (length > facts.size) return { kind: 'bad', problem: 'grew while it was read' }
    const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes.subarray(0, length))
    const check = checkClaim(JSON.parse(text), leaseID)
    return check.ok ? { kind: 'claim', claim: check.claim } : { kind: 'bad', problem: check.problem }
  } catch (error) {
    if (error instanceof SyntaxError) return { kind: 'bad', problem: 'is not JSON' }
    if (codeOf(error) === 'ERR_ENCODING_INVALID_ENCODED_DATA') return { kind: 'bad', problem: 'is not UTF-8' }
    return { kind: 'bad', problem: `can't be read (${codeOf(error) ?? 'unknown error'})` }
  } finally {
    closeSync(descriptor)
  }
}

const namesIn = (folder: string): string[] => {
  try {
    return readdirSync(folder).toSorted()
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return []
    throw error
  }
}

const listFolder = (folder: string): ClaimList => {
  const list: ClaimList = { claims: [], problems: [], problemsOmitted: 0 }
  const report = (file: string, problem: string): void => {
    if (list.problems.length < maximumProblems) list.problems.push({ file, problem })
    else list.problemsOmitted += 1
  }
  let names: string[]
  try {
    names = namesIn(folder)
  } catch (error) {
    report(folder, `can't be listed (${codeOf(error) ?? 'unknown error'})`)
    return list
  }
  for (const name of names) {
    if (temporaryPattern.test(name)) continue
    const file = join(folder, name)
    const leaseID = name.replace(/\.json$/, '')
    if (!name.endsWith('.json') || !isLeaseId(leaseID)) {
      report(file, 'has a name that no claim has')
      continue
    }
    const read = readClaimFile(file, leaseID)
    if (read.kind === 'claim') list.claims.push(read.claim)
    else if (read.kind === 'bad') report(file, read.problem)
  }
  return list
}
