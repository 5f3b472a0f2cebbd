import { describe, expect, it } from 'vitest'
import { losses, outline, outlineOutput } from './compare.ts'
import type { Coordinator } from './coordinator.ts'
import { latestRelease, readJson, withUpgraded, type RecordedCommand } from './fixtures.ts'
import { execute } from './sql.ts'

const replayRequests = async ({ send }: Coordinator, { line, exchanges }: RecordedCommand): Promise<string[]> => {
  const lost: string[] = []
  for (const { request, answer } of exchanges) {
    const { status, body } = await send(request)
    lost.push(...losses(answer, { status, ...outline(body) }, `${line}: ${request.method} ${request.url} `))
  }
  return lost
}

const rerunCommand = async ({ cli }: Coordinator, { line, result }: RecordedCommand): Promise<string[]> => {
  const { exit, stdout } = await cli(line)
  return losses(result, { exit, ...outlineOutput(stdout) }, `${line}: `)
}

describe('the CLI of the latest release', () => {
  const recorded = readJson<RecordedCommand[]>(latestRelease, 'requests.json')

  it.each([
    ['its requests get the same statuses, error codes and fields', replayRequests],
    ['its command lines give the same exit statuses and JSON fields', rerunCommand],
  ])('%s', async (_title, replay) => {
    await withUpgraded(latestRelease, {}, async (coordinator) => {
      await coordinator.start()
      await coordinator.reconcile()
      const lost: string[] = []
      for (const command of recorded) lost.push(...(await replay(coordinator, command)))
      expect(lost).toEqual([])
    })
  })

  it('reports a refused request, a refused flag and a changed lease token', async () => {
    const prepare = (target: string) => execute(target, "update installation set secret = 'another-dummy'")
    await withUpgraded(latestRelease, { prepare }, async (coordinator) => {
      await coordinator.start()
      const warmup = recorded.find(({ line }) => line.startsWith('warmup')) as RecordedCommand
      const renamed = JSON.parse(JSON.stringify(warmup).replaceAll('ttl', 'removed')) as RecordedCommand
      expect(await replayRequests(coordinator, renamed)).toContainEqual(expect.stringMatching(/status: was 201, is 400/))
      expect(await rerunCommand(coordinator, renamed)).toContainEqual(expect.stringMatching(/exit: was 0, is 2/))
      expect(await replayRequests(coordinator, warmup)).toEqual([expect.stringContaining('leaseTokenSha256')])
    })
  })
})
