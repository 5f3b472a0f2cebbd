/** Finds, creates, updates and deletes the scale set. Its name is unique only within a runner group. */
import type { RunnerSet } from '../../model/settings/runners.ts'
import { GitHubError, incomplete, isException, isRefusal } from './http.ts'
import type { ServiceCall } from './session.ts'

export interface ScaleSet {
  id: number
  name: string
  runnerGroupId: number
  labels?: { name: string }[]
}

/** Keeps the id of the scale set between runs. A set of the same name in another group may belong to another controller. */
export interface SetMemory {
  read(): number | null
  write(id: number): void
}

export interface ScaleSets {
  /** Changes nothing. `found` is the set in the configured group, or else the one that was served last. */
  findSet(): Promise<{ groupId: number; found: ScaleSet | null }>
  /** Creates the set, or gives it the configured group and labels. */
  ensureSet(warn: (text: string) => void): Promise<number>
  deleteSet(id: number): Promise<void>
}

export const setsPath = '_apis/runtime/runnerscalesets'

/** The one entry with this name; null if GitHub lists none. @param path ends where the name goes */
export const findNamed = async <T extends { id: number; name: string }>(
  call: ServiceCall,
  what: string,
  path: string,
  name: string,
): Promise<T | null> => {
  const answer = await call<{ count?: number; value?: Partial<T>[] | null }>(what, 'GET', path + encodeURIComponent(name))
  if (answer?.count === 0 && !answer.value?.length) return null
  const found = answer?.value?.find((one) => one.name?.toLowerCase() === name.toLowerCase())
  return found?.id === undefined ? incomplete(what) : (found as T)
}

const labelText = (names: string[]): string => [...new Set(names.map((name) => name.toLowerCase()))].toSorted().join(', ')

export const createScaleSets = (set: RunnerSet, call: ServiceCall, memory: SetMemory): ScaleSets => {
  const names = [set.name, ...set.labels]
  const labels = [...new Map(names.map((name) => [name.toLowerCase(), { name, type: 'System' }])).values()]
  const labelsOf = (found: ScaleSet): string => labelText([set.name, ...(found.labels ?? []).map(({ name }) => name)])
  const send = async (what: string, method: 'GET' | 'POST' | 'PATCH', path: string, body?: unknown): Promise<ScaleSet> => {
    const answer = await call<ScaleSet>(what, method, path, { body })
    return answer?.id === undefined ? incomplete(what) : answer
  }

  const findGroup = async (): Promise<number> => {
    // The default group has this id everywhere, and a repository has no other.
    if (set.group === 'default') return 1
    const group = await findNamed(call, 'find the runner group', '_apis/runtime/runnergroups/?groupName=', set.group)
    if (group === null) throw new GitHubError(`${set.github.url} has no runner group "${set.group}". Create it, or correct group`, 404)
    return group.id
  }
  const findLast = async (): Promise<ScaleSet | null> => {
    const id = memory.read()
    if (id === null) return null
    try {
      const last = await send('read the scale set', 'GET', `${setsPath}/${id}`)
      return last.name.toLowerCase() === set.name ? last : null
    } catch (error) {
      if (isException(error, 'RunnerScaleSetNotFoundException')) return null
      throw error
    }
  }
  const findSet: ScaleSets['findSet'] = async () => {
    const groupId = await findGroup()
    const found = await findNamed<ScaleSet>(call, 'find the scale set', `${setsPath}?runnerGroupId=${groupId}&name=`, set.name)
    return { groupId, found: found ? { ...found, runnerGroupId: groupId } : await findLast() }
  }

  return {
    findSet,
    async ensureSet(warn) {
      const { groupId: runnerGroupId, found } = await findSet()
      // Each runner has one job, so an update would only delay it.
      const wanted = { name: set.name, runnerGroupId, labels, RunnerSetting: { disableUpdate: true } }
      let current = found ?? (await send('create the scale set', 'POST', setsPath, wanted))
      const path = `${setsPath}/${current.id}`
      memory.write(current.id)
      if (found && found.runnerGroupId !== runnerGroupId) await send('move the scale set', 'PATCH', path, { runnerGroupId })
      if (found && labelsOf(found) !== labelText(names))
        current = await send('change the labels', 'PATCH', path, { labels }).catch((error: unknown) => {
          if (!isRefusal(error)) throw error
          warn(error.message)
          return found
        })
      if (labelsOf(current) !== labelText(names))
        warn(
          `the scale set has the labels [${labelsOf(current)}] instead of [${labelText(names)}]. Recreate it with "leasehold runners --delete-set ${set.name}". GitHub Enterprise Server before 3.21 drops labels unless an administrator enables them`,
        )
      return current.id
    },
    async deleteSet(id) {
      await call('delete the scale set', 'DELETE', `${setsPath}/${id}`, { expects: 204 })
    },
  }
}
