/** Pulls a missing image, with the credentials that Docker has stored for the user that runs Leasehold. */
import { createInterface } from 'node:readline'
import { errorText } from '../../lib/redact.ts'
import { EngineError } from '../../lib/docker/errors.ts'
import type { Login, Logins } from '../../lib/docker/logins.ts'
import { registryOf } from '../../lib/docker/registry.ts'
import type { PrepareContext, PrepareOutcome } from '../contract.ts'
import type { Api } from './api.ts'
import { findImage } from './image.ts'

interface PullMessage {
  id?: string
  status?: string
  progressDetail?: { current?: number; total?: number }
  error?: string
}

interface Wanted {
  image: string
  platform: string | undefined
  logins: Logins
}

const megabytes = (values: number[]): string => (values.reduce((sum, value) => sum + value, 0) / 1e6).toFixed(0)

const pull = async (
  api: Api,
  { image, platform }: Wanted,
  registryAuth: string | undefined,
  { signal, progress }: PrepareContext,
): Promise<void> => {
  // Without a tag, the Engine would pull every tag of the repository.
  const fromImage = /[:@][^/]*$/.test(image) ? image : `${image}:latest`
  const call = { method: 'POST', path: '/images/create', query: { fromImage, platform }, registryAuth, signal, limitMs: 120_000 } as const
  const input = await api.client.stream(call)
  const layers = new Map<string, { current: number; total: number }>()
  try {
    for await (const line of createInterface({ input })) {
      const { id = '', status, progressDetail: { current = 0, total = 0 } = {}, error } = JSON.parse(line || '{}') as PullMessage
      if (error !== undefined) throw new Error(error)
      const layer = layers.get(id)
      if (status === 'Downloading') layers.set(id, { current, total })
      else if (layer && status === 'Download complete') layer.current = layer.total
      else continue
      const all = [...layers.values()]
      progress(`pulling image ${image}: ${megabytes(all.map((one) => one.current))} of ${megabytes(all.map((one) => one.total))} MB`)
    }
  } finally {
    input.destroy()
  }
}

const nextStep = (login: Login, registry: string): string => {
  if (login.kind === 'failed') return `No credentials were sent: ${login.why}`
  if (login.kind === 'none' && login.unaskedStore !== undefined)
    return `The credential store was not asked, because a repository or another token chose this image. To allow that, add "credHelpers": {"${registry}": "${login.unaskedStore}"} to Docker's config.json`
  return `Check the name and the platform, and for a private image run "docker login ${registry}" as the user that runs Leasehold`
}

export const pullIfMissing = async (api: Api, wanted: Wanted, context: PrepareContext): Promise<PrepareOutcome> => {
  const { image, platform } = wanted
  const registry = registryOf(image)
  // `create` reports an Engine that does not answer, and a name that cannot be pulled.
  if (registry === null || (await findImage(api, image, platform, context.signal).catch(() => 'unknown')) !== null) return { kind: 'ready' }
  context.progress(`pulling image ${image}`)
  const login = await wanted.logins(registry, context.signal)
  try {
    await pull(api, wanted, login.kind === 'found' ? login.header : undefined, context)
    return { kind: 'ready' }
  } catch (error) {
    const said = error instanceof EngineError ? error.answer : errorText(error)
    const why = login.kind === 'found' ? login.secrets.reduce((text, secret) => text.replaceAll(secret, '***'), said) : said
    return { kind: 'failed', code: 'image_missing', message: `cannot pull image ${image}: ${why}. ${nextStep(login, registry)}` }
  }
}
