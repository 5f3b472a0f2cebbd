/**
 * Compose interpolation from values files, never from the environment: `$V`, `${V}`, `${V:-d}`, `${V-d}`, `${V:?e}`, `${V?e}`, `$$`. It is
 * stricter than Compose: an unset variable and the ambiguous `$V-x` are errors.
 */
import { isMap, pathText, type Json, type Path } from '../../lib/yaml/document.ts'

export type Values = ReadonlyMap<string, string>

export type Substituted = { ok: true; text: string } | { ok: false; message: string; fix: string }

const opening = /\$(?:(\$)|([A-Za-z_]\w*)|\{|)/g
const inside = /^([A-Za-z_]\w*)(?:(:?[-?])([\s\S]*))?$/

/** Substitutes in one string. An error names the variable, never its value. */
export const substitute = (template: string, values: Values): Substituted => {
  let result = ''
  let last = 0
  opening.lastIndex = 0
  for (let found = opening.exec(template); found; found = opening.exec(template)) {
    result += template.slice(last, found.index)
    const [whole, escaped, named] = found
    last = found.index + whole.length
    if (escaped) {
      result += '$'
    } else if (named !== undefined) {
      if (/^:?[-?]/.test(template.slice(last))) {
        return {
          ok: false,
          message: `"$${named}" is followed by text that some Compose versions interpret as a default`,
          fix: `Write \${${named}} instead`,
        }
      }
      const value = values.get(named)
      if (value === undefined) return unset(named)
      result += value
    } else if (whole === '${') {
      const end = template.indexOf('}', last)
      const one = end < 0 ? null : expression(template.slice(last, end), values)
      if (one === null)
        return { ok: false, message: 'a "${" is not followed by a variable and "}"', fix: 'Write ${NAME}, or $$ for a dollar sign' }
      if (!one.ok) return one
      result += one.text
      last = end + 1
      opening.lastIndex = last
    } else {
      return { ok: false, message: 'unescaped "$"', fix: 'Write $$ for a dollar sign' }
    }
  }
  return { ok: true, text: result + template.slice(last) }
}

const unset = (name: string): Substituted => ({
  ok: false,
  message: `the variable ${name} has no value`,
  fix: `Add it to a values file, or write \${${name}:-default}`,
})

const expression = (source: string, values: Values): Substituted | null => {
  const parts = inside.exec(source)
  if (!parts) return null
  const [, name = '', operator, rest = ''] = parts
  if (rest.includes('${')) {
    return {
      ok: false,
      message: `the default of ${name} contains a variable, which docker stack deploy does not expand`,
      fix: 'Put the default in a values file',
    }
  }
  const value = values.get(name)
  const enough = value !== undefined && (value !== '' || !operator?.startsWith(':'))
  if (enough) return { ok: true, text: value }
  if (operator?.endsWith('-')) return { ok: true, text: rest }
  if (operator)
    return {
      ok: false,
      message: `the variable ${name} is required: ${rest === '' ? 'it has no value' : rest}`,
      fix: 'Add it to a values file',
    }
  return unset(name)
}

export interface InterpolationProblem {
  path: Path
  message: string
  fix: string | null
}

/** A short file can repeat a long value many times. */
const mostAddedCharacters = 4_000_000

/** Substitutes variables in every string, and converts the result where Compose expects a number or a boolean. */
export const interpolate = (value: Json, values: Values): { value: Json; problems: InterpolationProblem[]; added: number } => {
  const problems: InterpolationProblem[] = []
  let added = 0
  const go = (one: Json, path: Path): Json => {
    if (Array.isArray(one)) return one.map((item, index) => go(item, [...path, index]))
    if (isMap(one)) return Object.fromEntries(Object.entries(one).map(([key, item]) => [key, go(item, [...path, key])]))
    if (typeof one !== 'string' || !one.includes('$') || added > mostAddedCharacters) return one
    const done = substitute(one, values)
    if (!done.ok) {
      problems.push({ path, message: done.message, fix: done.fix })
      return one
    }
    added += done.text.length - one.length
    if (added > mostAddedCharacters) {
      problems.push({
        path,
        message: `variables add more than ${mostAddedCharacters / 1e6} million characters to this file`,
        fix: 'Put long text in a config',
      })
      return one
    }
    const cast = done.text === one ? undefined : castAt(path)
    if (!cast) return done.text
    const result = cast(done.text)
    if (result !== null) return result
    const expected = cast === toTruth ? 'true or false' : cast === toNumber ? 'a number' : 'an integer'
    const message = `${pathText(path)} must be ${expected} after substituting ${variablesIn(one).join(', ')}`
    problems.push({ path, message, fix: 'Correct the value in the values file, or the default' })
    return done.text
  }
  return { value: go(value, []), problems, added }
}

/** Names only: a value or a default may be a secret. */
const variablesIn = (text: string): string[] => [
  ...new Set([...text.matchAll(/\$\$|\$\{?(\w+)/g)].flatMap(([, name]) => (name === undefined ? [] : [name]))),
]

type Cast = (text: string) => Json
const toWhole: Cast = (text) => (/^[-+]?\d+$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : null)
/** A file mode with a leading zero is octal, as it is in YAML. */
const toMode: Cast = (text) => (/^0[0-7]{1,4}$/.test(text) ? Number.parseInt(text, 8) : toWhole(text))
const toNumber: Cast = (text) => (/^[-+]?(?:\d+\.?\d*|\.\d+)$/.test(text) ? Number(text) : null)
const toTruth: Cast = (text) => (/^(?:y|yes|true|on)$/i.test(text) ? true : /^(?:n|no|false|off)$/i.test(text) ? false : null)

/** The conversions of `docker stack deploy`. `*` is any key, `#` any index. */
const casts: readonly [pattern: string, cast: Cast][] = [
  ['services.*.configs.#.mode', toMode],
  ['services.*.secrets.#.mode', toMode],
  ['services.*.healthcheck.retries', toWhole],
  ['services.*.healthcheck.disable', toTruth],
  ['services.*.init', toTruth],
  ['services.*.oom_score_adj', toWhole],
  ['services.*.deploy.replicas', toWhole],
  ['services.*.deploy.update_config.parallelism', toWhole],
  ['services.*.deploy.update_config.max_failure_ratio', toNumber],
  ['services.*.deploy.rollback_config.parallelism', toWhole],
  ['services.*.deploy.rollback_config.max_failure_ratio', toNumber],
  ['services.*.deploy.restart_policy.max_attempts', toWhole],
  ['services.*.deploy.placement.max_replicas_per_node', toWhole],
  ['services.*.deploy.resources.limits.pids', toWhole],
  ['services.*.ports.#.target', toWhole],
  ['services.*.ports.#.published', toWhole],
  ['services.*.ulimits.*', toWhole],
  ['services.*.ulimits.*.hard', toWhole],
  ['services.*.ulimits.*.soft', toWhole],
  ['services.*.read_only', toTruth],
  ['services.*.stdin_open', toTruth],
  ['services.*.tty', toTruth],
  ['services.*.volumes.#.read_only', toTruth],
  ['services.*.volumes.#.volume.nocopy', toTruth],
  ['services.*.volumes.#.tmpfs.size', toWhole],
  ['networks.*.external', toTruth],
  ['networks.*.internal', toTruth],
  ['networks.*.attachable', toTruth],
  ['volumes.*.external', toTruth],
  ['secrets.*.external', toTruth],
  ['configs.*.external', toTruth],
]
const castSteps = casts.map(([pattern, cast]) => ({ steps: pattern.split('.'), cast }))

const castAt = (path: Path): Cast | undefined =>
  castSteps.find(
    ({ steps }) =>
      steps.length === path.length &&
      steps.every((step, at) => (step === '#' ? typeof path[at] === 'number' : step === '*' || step === path[at])),
  )?.cast
