import { readFileSync } from 'node:fs'
import type { Plugin, UserConfig } from 'vite'

const fontLicense: Plugin = {
  name: 'font-license',
  generateBundle() {
    const source = readFileSync(new URL('../node_modules/@fontsource-variable/inter/LICENSE', import.meta.url))
    this.emitFile({ type: 'asset', fileName: 'font-license.txt', source })
  },
}

// Relative addresses let a proxy serve the dashboard under any path. The content policy allows nothing inline.
export default {
  base: './',
  plugins: [fontLicense],
  build: { assetsInlineLimit: 0, modulePreload: false, license: { fileName: 'licenses.md' } },
} satisfies UserConfig
