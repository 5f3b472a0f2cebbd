#!/usr/bin/env node
/** The entry of the command line and, by `serve`, of the coordinator. */
import { runCli } from './cli/main.ts'
import { ignoresHangUp } from './cli/support/interrupts.ts'

if (ignoresHangUp) process.on('SIGHUP', () => {})

/** Node.js exits when nothing is left to wait for. A command that has not finished by then must not look successful. */
const failUnfinished = (): void => {
  process.stderr.write('leasehold: the command stopped before it had finished. This is a bug; please report it\n')
  process.exit(13)
}

// The installed command is CommonJS, which has no top-level await.
process.once('beforeExit', failUnfinished)
void runCli(process.argv.slice(2)).then((status) => {
  process.off('beforeExit', failUnfinished)
  process.exitCode = status
})
