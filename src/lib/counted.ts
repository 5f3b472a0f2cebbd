/** `1 box`, `3 boxes`, `0 boxes`. @param many where an s is not enough */
export const counted = (count: number, one: string, many = `${one}s`): string => `${count} ${count === 1 ? one : many}`

/** The first few names, and how many more there are: `a, b and 3 more`, or with semicolons `a; b; and 3 more`. */
export const someOf = (names: readonly string[], most = 10, separator: ', ' | '; ' = ', '): string => {
  const named = names.slice(0, most).join(separator)
  if (names.length <= most) return named
  return `${named}${separator === '; ' ? ';' : ''} and ${names.length - most} more`
}
