/** Starts the installed command. */
require('./chunks.cjs').loadChunk('main.cjs')
