/** Durations, counts and names as text. */

const units = [
  ['d', 86_400],
  ['h', 3600],
  ['min', 60],
  ['s', 1],
] as const

/** The largest unit and the one after it, such as `2 h 5 min`. */
export const duration = (seconds: number): string => {
  if (seconds > 0 && seconds < 1) return `${Math.round(seconds * 1000)} ms`
  let rest = Math.round(seconds)
  const amounts = units.map(([unit, size]) => {
    const amount = Math.floor(rest / size)
    rest %= size
    return { unit, amount }
  })
  const first = amounts.findIndex(({ amount }) => amount > 0)
  const shown = amounts.slice(first, first + (seconds >= 3600 ? 2 : 1)).filter(({ amount }) => amount > 0)
  return shown.map(({ unit, amount }) => `${amount} ${unit}`).join(' ') || '0 s'
}

export const relative = (time: string, now: number): string => {
  const seconds = (Date.parse(time) - now) / 1000
  if (Math.abs(seconds) < 1) return 'now'
  return seconds > 0 ? `in ${duration(seconds)}` : `${duration(-seconds)} ago`
}

export const count = (amount: number, noun: string): string => `${amount.toLocaleString('en')} ${noun}${amount === 1 ? '' : 's'}`

const localTime = (text: string): string => new Date(text).toLocaleString([], { dateStyle: 'medium', timeStyle: 'short' })

const verdictCode =
  /\b(?:tracked|held|inFlight|settling|orphan|missing|foreign|contradiction|protected|unseen)\.([a-z]+(?:-[a-z]+)*)(?![\w/@]|\.\w)/g

/** The coordinator writes its messages for terminals and logs. This gives them local times, and drops their codes. */
export const readable = (text: string): string =>
  text
    .replace(/\b(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d)?)(?:\.\d+)?(?:Z| UTC)/g, (_all, day, time) => localTime(`${day}T${time}Z`))
    .replace(new RegExp(` ?[[(]${verdictCode.source}[\\])]`, 'g'), '')
    .replaceAll('orphan.not-the-bound-one', 'duplicate left by a failed create')
    .replace(verdictCode, (code) => code.replace('.', ', ').replaceAll('-', ' '))
    .replace(/\binFlight\b/g, 'in progress')
    .replace(/\bscope \*/g, 'all accounts')

/** A first word that is an id or a name, such as `i-0a1` or `lh_0a1`, keeps its case. */
export const sentence = (text: string): string =>
  readable(text).replace(/^[a-z](?![a-z]*[\d_/-]|[a-z]*[.:]\w)/, (first) => first.toUpperCase())

/** A message that starts with its subject's name keeps the case of that too. */
export const messageOf = ({ message, target }: { message: string; target: { name: string } }): string =>
  message.startsWith(`${target.name} `) ? readable(message) : sentence(message)

/** A code as words, such as `plan waiting` for `plan-waiting`. */
export const words = (code: string): string => code.replace(/[.-]/g, ' ')

/** Plan ids are long hashes, and the CLI accepts this prefix. */
export const shortPlanId = (id: string): string => id.slice(0, 15)

/** One word of a shell command. */
export const quoted = (word: string): string => (/^[\w./:@=+-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`)

/** Only the seconds that are values of the payload become durations, so that a reason stays as it was typed. */
export const eventText = ({ message, payload }: { message: string; payload: object }): string => {
  const isValue = (seconds: string): boolean => Object.values(payload).includes(Number(seconds))
  return sentence(
    message.replace(/(?<![\d.])\b(\d{2,}) s\b/g, (all, seconds: string) => (isValue(seconds) ? duration(Number(seconds)) : all)),
  )
}
