/** The format of the chunks that bin/chunks.cjs loads: CommonJS, because V8 can save the code of a script after it has run, but not that of an ES module. */
import { isBuiltin } from 'node:module'
import type { OutputOptions, Plugin } from 'rolldown'
import { Visitor } from 'rolldown/utils'

export const chunkFormat: OutputOptions = {
  format: 'cjs',
  strict: true,
  postBanner: '(function (module, exports, require, __import, __filename) {',
  postFooter: '})',
  comments: false,
  entryFileNames: '[name].cjs',
  chunkFileNames: '[name]-[hash].cjs',
}

/** Cached code cannot use `import()`, so bin/chunks.cjs passes in `__import`. A `#!` line cannot be inside a function. */
export const forChunkLoader: Plugin = {
  name: 'chunk-loader',
  renderChunk(code) {
    const starts: number[] = []
    new Visitor({ ImportExpression: ({ start }) => void starts.push(start) }).visit(this.parse(code))
    const parts = [0, ...starts].map((start, at) => code.slice(start, starts[at]))
    return parts.join('__').replace(/^#!.*/, '')
  },
}

/** An import of a built-in module evaluates all of its lazy exports, such as web streams and Web Crypto. */
export const lazyBuiltIns: Plugin = {
  name: 'lazy-built-ins',
  resolveId: (id) => (isBuiltin(id) ? { id: `\0node:${id.replace('node:', '')}.cjs`, moduleSideEffects: false } : null),
  load: (id) => (id.startsWith('\0node:') ? `module.exports = process.getBuiltinModule('${id.slice(1, -'.cjs'.length)}')` : null),
}
