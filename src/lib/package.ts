import { readFileSync } from 'node:fs'

/** A file of the checkout or the installed package. */
export const packageFile = (path: string): URL => new URL(`../../${path}`, import.meta.url)

export const packageVersion = (): string => (JSON.parse(readFileSync(packageFile('package.json'), 'utf8')) as { version: string }).version
