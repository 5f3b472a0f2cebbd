/**
 * Splits a label key into words in any spelling: `doNotDelete`, `do-not-delete`, `DO_NOT_DELETE` and `team/do.not.delete` are equivalent.
 */

export const isAscii = (text: string): boolean => /^\p{ASCII}*$/u.test(text)

/** Letters of other alphabets that look like Latin ones. */
const alike: Readonly<Record<string, string>> = {
  а: 'a',
  е: 'e',
  о: 'o',
  р: 'p',
  с: 'c',
  х: 'x',
  у: 'y',
  к: 'k',
  т: 't',
  в: 'b',
  н: 'h',
  м: 'm',
  і: 'i',
  ο: 'o',
  α: 'a',
  ε: 'e',
  ρ: 'p',
  κ: 'k',
}
export const latin = (text: string): string =>
  text.normalize('NFKC').replace(/\P{ASCII}/gu, (letter) => alike[letter.toLowerCase()] ?? letter)

/** In lower case. A camel-case word is returned both split and whole, so that `KEEPforever` matches as well as `keepForever`. */
export const wordsOf = (key: string): string[] => {
  // Normalize full-width letters and other variants.
  const plain = isAscii(key) ? key : latin(key)
  const words: string[] = []
  for (const part of plain.split(/[^A-Za-z0-9]+/)) {
    if (part === '') continue
    const parts = part
      .replace(/([a-z0-9])([A-Z])/g, '$1 $2')
      .replace(/([A-Z])([A-Z][a-z])/g, '$1 $2')
      .toLowerCase()
      .split(' ')
    words.push(...parts)
    if (parts.length > 1) words.push(part.toLowerCase())
  }
  return words
}
