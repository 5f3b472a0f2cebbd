/** The post step: releases the lease, or cancels a create that was never answered. It needs nothing but the saved state. */
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { messageOf } from '../src/client/errors.ts'
import { closeShared } from '../src/lib/remote/shared-ssh.ts'
import { openClaims } from '../src/store/claims.ts'
import { connect } from './connect.ts'
import { say, state, warn } from './runner.ts'

/** A cloud takes minutes to delete a machine, and the coordinator needs no help with that. */
const waitMs = 5000

/** Deleting the folder stops the heartbeat process, and removes the SSH key and the lease token. */
const removeFolder = (folder: string): void => {
  const log = join(folder, 'heartbeat.log')
  const problems = existsSync(log) ? readFileSync(log, 'utf8').trim() : ''
  if (problems !== '') warn(problems)
  if (state('leaseID') !== '') closeShared(openClaims(join(folder, 'data')).privateFiles(state('leaseID')).folder, 'exit')
  rmSync(folder, { recursive: true, force: true })
}

const release = async (leaseID: string, leaseToken: string): Promise<void> => {
  const client = leaseToken === '' ? connect() : connect(leaseToken)
  const key = { leaseID, createAttemptID: state('createAttemptID') }
  const ended = await (leaseToken === '' ? client.cancelCreate(key) : client.release(leaseID))
  if (ended === null) return say(`lease ${leaseID} was never created; cancelled the request`)
  const wait = await client.waitForDeletion(leaseID, { timeoutMs: waitMs }).catch(() => null)
  const result = `lease ${leaseID} ${ended.state}`
  if (wait?.held || wait?.over) warn(`${result}, but the deletion of its box is blocked; see "leasehold status ${leaseID}"`)
  else say(`${result}; ${wait?.final ? 'cleanup verified' : 'the coordinator will delete its box and verify the deletion'}`)
}

const leaseID = state('leaseID')
try {
  if (state('folder') !== '') removeFolder(state('folder'))
} catch (error) {
  warn(`failed to delete ${state('folder')}: ${messageOf(error)}`)
}
// A failure does not fail the job: without heartbeats, the lease expires.
if (leaseID !== '')
  await release(leaseID, state('leaseToken')).catch((error: unknown) =>
    warn(`failed to release lease ${leaseID}: ${messageOf(error)}. If it exists, it expires after its idle timeout`),
  )
