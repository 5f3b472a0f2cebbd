import { vi } from 'vitest'
import { createDaytonaProvider } from '../../../src/providers/daytona/index.ts'
import { startDaytona } from '../../support/daytona/fake.ts'

export const daytonaWorld = async (settings = {}) => {
  const daytona = await startDaytona()
  for (const [name, value] of Object.entries(daytona.env)) vi.stubEnv(name, value)
  const provider = createDaytonaProvider()
  return { daytona, provider, config: provider.parseConfig({ endpoint: daytona.endpoint, ...settings }) }
}
