/** The log: readable lines on a terminal and JSON lines elsewhere, with what looks like a secret replaced. Passed in where it is needed; the core never imports it. */
import { isatty } from 'node:tty'
import { pino, type DestinationStream, type Logger } from 'pino'
import { redact } from '../lib/redact.ts'

export type { Logger }

const redactDeep = (value: unknown, depth = 0): unknown => {
  if (typeof value === 'string') return redact(value)
  if (value === null || typeof value !== 'object' || depth > 6) return value
  if (value instanceof Error) return { type: value.name, message: redact(value.message), stack: redact(value.stack ?? '') }
  if (Array.isArray(value)) return value.map((one) => redactDeep(one, depth + 1))
  return Object.fromEntries(
    Object.entries(value).map(([key, one]) => [key, /token|secret|password|authorization/i.test(key) ? '***' : redactDeep(one, depth + 1)]),
  )
}

/** Turns each JSON line into `TIME LEVEL message key=value`, without control characters. */
export const readable = (out: DestinationStream): DestinationStream => ({
  write(json) {
    const { time, level, msg = '', ...fields } = JSON.parse(json) as { time: string; level: string; msg?: string }
    const pairs = Object.entries(fields).map(([key, value]) => ` ${key}=${JSON.stringify(value).replace(/^"([^\s"]+)"$/, '$1')}`)
    out.write(`${`${time} ${level.toUpperCase().padEnd(5)} ${msg}${pairs.join('')}`.replace(/\p{Cc}/gu, ' ')}\n`)
  },
})

const streamOf = (descriptor: number): DestinationStream => {
  const stream = pino.destination({ dest: descriptor, sync: true })
  return isatty(descriptor) ? readable(stream) : stream
}

/** @param level trace, debug, info, warn, error or silent. @param destination default: stderr, written synchronously so that a crash loses no line */
export const createLog = (level: string, destination: DestinationStream | number = 2): Logger =>
  pino(
    {
      level,
      base: null,
      timestamp: () => `,"time":"${new Date().toISOString()}"`,
      formatters: { level: (label) => ({ level: label }), log: (fields) => redactDeep(fields) as Record<string, unknown> },
      hooks: {
        logMethod(words, method) {
          method.apply(this, words.map((word) => (typeof word === 'string' ? redact(word) : word)) as Parameters<typeof method>)
        },
      },
    },
    typeof destination === 'number' ? streamOf(destination) : destination,
  )
