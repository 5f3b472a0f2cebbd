/** A provider wrapper that lets a test change responses at an exact moment and count calls. */
import type {
  CreateOutcome,
  CreateRequest,
  ListingItem,
  Provider,
  ReadOutcome,
  RemoveOutcome,
  ResourceIdentity,
} from '../../../src/providers/contract.ts'

export interface Call {
  op: 'create' | 'find' | 'read' | 'remove' | 'list'
  id: string
}

export interface Hooks {
  /** Runs instead of the cloud's create, or around it: `real` performs the request. */
  create?: ((request: CreateRequest, real: () => Promise<CreateOutcome>) => Promise<CreateOutcome>) | undefined
  /** Runs after the engine has consumed each page or coverage item, while the listing continues. */
  item?: ((item: ListingItem) => Promise<void> | void) | undefined
  /** Changes the listing before the engine sees any of it. */
  list?: ((items: ListingItem[]) => Promise<ListingItem[]> | ListingItem[]) | undefined
  read?: ((resource: ResourceIdentity, real: () => Promise<ReadOutcome>) => Promise<ReadOutcome>) | undefined
  remove?: ((resource: ResourceIdentity, real: () => Promise<RemoveOutcome>) => Promise<RemoveOutcome>) | undefined
}

export const instrument = (real: Provider, hooks: Hooks, calls: Call[]): Provider => {
  const methods: Pick<Provider, 'create' | 'find' | 'read' | 'remove' | 'list'> = {
    create(request, context) {
      calls.push({ op: 'create', id: request.ref })
      const make = (): Promise<CreateOutcome> => real.create(request, context)
      return hooks.create ? hooks.create(request, make) : make()
    },
    find(ref, config, context, attempt) {
      calls.push({ op: 'find', id: ref })
      return real.find(ref, config, context, attempt)
    },
    read(resource, config, context) {
      calls.push({ op: 'read', id: resource.nativeId })
      const read = (): Promise<ReadOutcome> => real.read(resource, config, context)
      return hooks.read ? hooks.read(resource, read) : read()
    },
    remove(resource, config, context, precondition) {
      calls.push({ op: 'remove', id: resource.nativeId })
      const remove = (): Promise<RemoveOutcome> => real.remove(resource, config, context, precondition)
      return hooks.remove ? hooks.remove(resource, remove) : remove()
    },
    async *list(locations, config, context) {
      calls.push({ op: 'list', id: locations.join() })
      const listing = real.list?.(locations, config, context) ?? []
      if (!hooks.list) {
        for await (const item of listing) {
          yield item
          await hooks.item?.(item)
        }
        return
      }
      const items: ListingItem[] = []
      for await (const item of listing) items.push(item)
      yield* await hooks.list(items)
    },
  }
  // Inherits from the real provider, so its computed properties (such as backend delays) still work.
  return Object.defineProperties(Object.create(real) as Provider, Object.getOwnPropertyDescriptors(methods))
}
