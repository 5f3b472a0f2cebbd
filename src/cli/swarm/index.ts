/** `leasehold swarm`: applications that are declared in files and go to Swarms. */
import type { Command } from 'commander'
import { defineApply } from './apply.ts'
import { defineClaim } from './claim.ts'
import { defineAdopt, defineController } from './controller.ts'
import { defineDiff, defineHistory, definePlan } from './plan.ts'
import { defineList, defineStatus } from './status.ts'
import { defineValidate } from './validate.ts'
import { defineAcknowledge, defineVolumes } from './volumes.ts'
import type { Cli } from '../support/cli.ts'
import { defineExplain, defineLetPass } from './explain.ts'

export const define = (command: Command, cli: Cli): void => {
  defineValidate(command.command('validate'), cli)
  definePlan(command.command('plan'), cli)
  defineApply(command.command('apply'), cli)
  defineStatus(command.command('status'), cli)
  defineList(command.command('list'), cli)
  defineDiff(command.command('diff'), cli)
  defineHistory(command.command('history'), cli)
  defineExplain(command.command('explain'), cli)
  defineLetPass(command.command('override'), cli)
  defineController(command.command('controller'), cli)
  defineAdopt(command.command('adopt'), cli)
  defineClaim(command.command('claim'), cli)
  defineVolumes(command.command('volumes'), cli)
  defineAcknowledge(command.command('acknowledge'), cli)
}
