/** Starts a checkout's sources. Node's `--require` could load the cache too, but it reads the package.json of the user's folder. */
require('./cache.cjs')
void import('../src/main.ts')
