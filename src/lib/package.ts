import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

/** A file of the checkout or the installed package. */
export const packageFile = (path: string): URL => new URL(`../../${path}`, import.meta.url)

export const packageVersion = (): string => (JSON.parse(readFileSync(packageFile('package.json'), 'utf8')) as { version: string }).version

/** The absolute path of a page of the manual, such as `guide/docker.md`. */
export const manualPage = (page: string): string => fileURLToPath(packageFile(`docs/${page}`))
