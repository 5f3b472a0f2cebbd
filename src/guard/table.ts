/** The decision table for direct boxes as POSIX sh. It uses only shell builtins, because an image may have little else. */
import { type DirectRule, type DirectTable, directReasons } from '../model/direct/table.ts'

/** A `case` pattern that matches any of these words, in any case. */
export const anyCase = (words: readonly string[]): string =>
  words.map((word) => word.replace(/[a-z]/g, (letter) => `[${letter}${letter.toUpperCase()}]`) || "''").join(' | ')

const ruleText = (rule: DirectRule): string =>
  rule.kind === 'always' ? `lh_answer ${rule.reason}` : `lh_by_expiry "$1" ${rule.graceSeconds} ${rule.before} ${rule.past}`

const answers = Object.entries(directReasons).map(
  ([reason, { action, text }]) => `    ${reason}) lh_action=${action} lh_why="${text.replace(/["$`\\]/g, '\\$&')}" ;;`,
)

/**
 * Defines three functions. Call `lh_forget`, then `lh_label KEY VALUE` for each label, then `lh_decide NOW` with unix seconds. That sets `lh_action`, `lh_reason`
 * and `lh_why` as `decideDirect` gives them, and `lh_left`: the seconds until time alone changes the answer, empty if it never will.
 */
export const renderTable = (table: DirectTable): string => `
LC_ALL=C
lh_forget() {
  lh_any='' lh_keep='' lh_state='' lh_expiry=''
}
lh_label() {
  lh_any=1
  case $1 in
    keep)
      lh_keep=\${2#"\${2%%[![:space:]]*}"}
      lh_keep=\${lh_keep%"\${lh_keep##*[![:space:]]}"}
      ;;
    state) lh_state=$2 ;;
    expires_at) lh_expiry=$2 ;;
  esac
}
lh_answer() {
  lh_reason=$1 lh_left=''
  case $1 in
${answers.join('\n')}
  esac
}
lh_by_expiry() {
  # Only what passes this reaches arithmetic, where a leading zero means octal and a word is evaluated.
  case $lh_expiry in
    '' | 0* | *[!0-9]* | ${'?'.repeat(table.expiryDigits + 1)}*)
      lh_answer expiry_missing
      return
      ;;
  esac
  if [ "$1" -gt $((lh_expiry + $2)) ]; then
    lh_answer "$4"
  else
    lh_answer "$3"
    lh_left=$((lh_expiry + $2 + 1 - $1))
  fi
}
lh_decide() {
  if [ -z "$lh_any" ]; then
    lh_answer labels_missing
    return
  fi
  case $lh_keep in
    ${anyCase(table.notKept)}) ;;
    *)
      lh_answer keep
      return
      ;;
  esac
  case $lh_state in
${table.rows.map(({ states, rule }) => `    ${anyCase(states)}) ${ruleText(rule)} ;;`).join('\n')}
    *) ${ruleText(table.otherwise)} ;;
  esac
}
`
