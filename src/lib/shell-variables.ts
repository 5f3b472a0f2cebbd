/** Variables for a command, as shell text. */

export const quote = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`

/** Lines that set and export them, whatever their values hold. */
export const exportLines = (variables: Readonly<Record<string, string>>): string =>
  Object.entries(variables)
    .map(([name, value]) => `export ${name}=${quote(value)}\n`)
    .join('')

/** The prefix of the names in `stagedVariables`. */
export const stagedPrefix = '_lh_set_'

/**
 * An environment that carries variables past the programs that they must not affect, each in an entry of its own because the system limits
 * an entry's size. Evaluating `_lh_exports` sets them.
 */
export const stagedVariables = (variables: Readonly<Record<string, string>>): Record<string, string> => ({
  ...Object.fromEntries(Object.entries(variables).map(([name, value]) => [stagedPrefix + name, value])),
  _lh_exports: Object.keys(variables)
    .map((name) => `export ${name}="$${stagedPrefix}${name}"; unset ${stagedPrefix}${name}\n`)
    .join(''),
})

/** Null when all can be set; else the first name that can't. Values are never shown. */
export const unsettable = (variables: Readonly<Record<string, string>>): string | null =>
  Object.entries(variables).find(([name, value]) => !/^[A-Za-z_][A-Za-z0-9_]*$/.test(name) || value.includes('\0'))?.[0] ?? null

/** Linux starts no program with a variable or an argument of 128 KiB. */
export const mostVariableBytes = 131_000

/** The variables that Leasehold sets itself. */
export const ownVariable = /^(LEASEHOLD_(LEASE_ID|LEASE_TOKEN|REF|INSTALLATION|ATTEMPT)$|_lh_)/

/** Quotes a word of a suggested command only if a shell would otherwise change it. */
export const shellWord = (word: string): string => (/^[\w./:-]+$/.test(word) ? word : quote(word))
