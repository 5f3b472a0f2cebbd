/** `leasehold serve`: the coordinator in the foreground. Loads it, and with it all that the CLI otherwise goes without. */
import type { Command } from 'commander'
import { act, type Cli } from '../support/cli.ts'
import { examples } from '../support/options.ts'
import { serveOptions, withServe } from '../settings/start-serve.ts'

export const define = (command: Command, cli: Cli): void => {
  command.option('--allow-zero-grace', 'allow a grace period of 0 in delete mode')
  withServe(command)
  examples(
    command,
    'serve',
    'serve --port 7500 --data ./data',
    'serve --appset-file applications.yaml',
    'serve --appset-repo https://git.example.org/ops/apps.git --appset-revision main',
  )
  act(command, async (flags) => {
    const options = await serveOptions(cli, flags, 'all')
    const { serve } = await import('./index.ts')
    await serve(options)
  })
}
