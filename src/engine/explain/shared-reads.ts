/** Lets the explanations of many machines share the reads that concern a whole fleet or account. */
import type { Session } from '../../store/store.ts'

const shared = new WeakMap<Session, Map<string, Promise<unknown>>>()

/** A session in which `once` repeats no read. */
export const sharingReads = (session: Session): Session => {
  const own: Session = { db: session.db, dialect: session.dialect }
  shared.set(own, new Map())
  return own
}

export const once = <T>(session: Session, key: string, read: () => Promise<T>): Promise<T> => {
  const reads = shared.get(session)
  const result = (reads?.get(key) as Promise<T> | undefined) ?? read()
  reads?.set(key, result)
  return result
}
