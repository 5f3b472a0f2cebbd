/** Runs the applies and restores that write to the same volume one after another, so that each one's check sees the others' services. */
import { unlessAborted } from '../../lib/deadline.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import { writtenByBoth } from '../model/objects/volume-mounts.ts'

export interface VolumeLocks {
  /** @param services the specs that `work` may start. @throws the signal's reason if it aborts during the wait */
  run<T>(services: readonly JsonMap[], signal: AbortSignal, work: () => Promise<T>): Promise<T>
}

export const writesToVolumes = (service: JsonMap): boolean => writtenByBoth(service, service).length > 0

export const createVolumeLocks = (): VolumeLocks => {
  const running = new Map<Promise<unknown>, readonly JsonMap[]>()
  const blockerOf = (writers: readonly JsonMap[]): Promise<unknown> | undefined =>
    [...running].find(([, others]) => writers.some((one) => others.some((other) => writtenByBoth(one, other).length > 0)))?.[0]
  return {
    async run(services, signal, work) {
      const writers = services.filter(writesToVolumes)
      for (let blocker = blockerOf(writers); blocker; blocker = blockerOf(writers))
        await unlessAborted(Promise.allSettled([blocker]), signal)
      const result = work()
      running.set(result, writers)
      try {
        return await result
      } finally {
        running.delete(result)
      }
    },
  }
}
