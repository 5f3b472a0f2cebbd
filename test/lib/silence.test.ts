import { expect, it, onTestFinished, vi } from 'vitest'
import { watchSilence } from '../../src/lib/remote/silence.ts'

it.each([
  ['drops a peer that answers nothing', { answers: false, paused: false }, 1],
  ['keeps a quiet peer that answers probes', { answers: true, paused: false }, 0],
  ['keeps a connection that a slow reader has paused', { answers: false, paused: true }, 0],
])('%s', (_, { answers, paused }, drops) => {
  vi.useFakeTimers()
  onTestFinished(() => vi.useRealTimers())
  const onSilent = vi.fn<() => void>()
  const watch = watchSilence({ isPaused: () => paused, probe: () => answers && watch.heard(), onSilent })
  vi.advanceTimersByTime(120_000)
  expect(onSilent).toHaveBeenCalledTimes(drops)
  vi.advanceTimersByTime(3_600_000)
  expect(onSilent).toHaveBeenCalledTimes(drops)
})
