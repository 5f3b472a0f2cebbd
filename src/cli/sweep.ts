/** `leasehold sweep`: lists and classifies resources now. In delete mode it deletes the orphans whose quarantine has ended. */
import type { Command } from 'commander'
import { counted } from '../lib/counted.ts'
import type { BackendView, PlanView, SweepView } from '../model/wire/index.ts'
import { act, type Cli } from './support/cli.ts'
import { exitCodes, usageError } from './support/errors.ts'
import { ApiError, type Client } from './support/http.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { dismissedIn, findingsForPerson, personText } from './output/review-findings-text.ts'
import { describePlan } from './output/plan-text.ts'
import { reviewCount } from '../model/status/sweep.ts'
import { describeSweep } from './output/sweep-text.ts'
import { defineList, defineShow } from './sweeps.ts'

/** The coordinator answers within 55 s, with what is known; a dry run answers when its listing has ended. */
const deadlineMs = 90_000
const dryDeadlineMs = 290_000

const projectsWithBackends = async (client: Client): Promise<string[]> => [
  ...new Set((await client.get<{ backends: BackendView[] }>('/v1/backends')).backends.map(({ project }) => project)),
]

export const define = (command: Command, cli: Cli): void => {
  command
    .option('--backend <backend>', 'only this backend (default: all backends of the project)')
    .option('--project <project>', 'project (default: the token\'s project, or "default")')
    .option('--all-projects', 'every project that the token can see')
    .option('--dry-run', 'show what a sweep would do, without changing anything')
    .option('--plan', 'save a plan of the deletions that are due, with evidence, without starting them')
    .option('--override <backend>', 'sweep this backend and override its last failed inventory check once')
    .option('--reason <text>', 'reason for --override, recorded in the audit log')
    .option('-v, --verbose', 'also show the coverage, the counts and every verdict')
  withJson(withConnection(command))
  defineList(command.command('list').summary('List past sweeps').description('List past sweeps, newest first.'), cli)
  defineShow(command.command('show'), cli)
  examples(
    command,
    'sweep',
    'sweep --all-projects',
    'sweep --backend sim --dry-run',
    'sweep --project web --json',
    'sweep --plan --backend sim',
    'sweep --override sim --reason "a test cluster was torn down"',
  )
  act(command, async (flags) => {
    const letPass = flags['override'] as string | undefined
    if (letPass !== undefined && !flags['reason']) throw usageError('--reason TEXT is required')
    if (letPass === undefined && flags['reason'] !== undefined) throw usageError('--reason requires --override')
    if ([flags['dryRun'], flags['plan'], letPass].filter((one) => one !== undefined).length > 1)
      throw usageError('use only one of --dry-run, --plan and --override')
    if (letPass !== undefined && flags['backend'] !== undefined && flags['backend'] !== letPass)
      throw usageError('--override already names the backend: omit --backend')
    const all = flags['allProjects'] === true
    if (all && [flags['project'], flags['backend'], flags['plan'], letPass].some((one) => one !== undefined))
      throw usageError('--all-projects cannot be combined with --project, --backend, --plan or --override')
    const { project, ...rest } = flags
    const { client } = await cli.session(rest)
    if (flags['plan'] === true) {
      const body = {
        ...(flags['backend'] === undefined ? {} : { backend: flags['backend'] }),
        ...(project === undefined ? {} : { project }),
      }
      const planning = client.call<{ plans: PlanView[] }>('POST', '/v1/plans', { body, deadlineMs: dryDeadlineMs })
      const { plans } = (await cli.waiting(flags, 'Planning', planning)).body
      cli.show(flags, plans, () =>
        plans.length === 0
          ? 'No deletions are due. A plan only includes orphans that "leasehold sweep" has found and whose quarantine has ended.\nSee "leasehold findings" for orphans and when they become eligible.\n'
          : plans.map((plan) => describePlan(cli, plan)).join('\n'),
      )
      return
    }
    const dryRun = flags['dryRun'] === true
    const body = {
      ...(flags['backend'] === undefined ? {} : { backend: flags['backend'] }),
      ...(letPass === undefined ? {} : { backend: letPass, letPass: flags['reason'] }),
      ...(project === undefined ? {} : { project }),
      ...(dryRun ? { dryRun } : {}),
    }
    const request = async (more: object = {}): Promise<SweepView[]> => {
      const options = { body: { ...body, ...more }, deadlineMs: dryRun ? dryDeadlineMs : deadlineMs }
      return (await client.call<{ sweeps: SweepView[] }>('POST', '/v1/sweeps', options)).body.sweeps
    }
    const refusals: ApiError[] = []
    const ofProject = (name: string): Promise<SweepView[]> =>
      request({ project: name }).catch((error: unknown) => {
        if (!(error instanceof ApiError) || error.code !== 'sweep_disabled') throw error
        cli.warn(`project ${name} was not swept: ${error.message}`)
        refusals.push(error)
        return []
      })
    const ofProjects = async (names: string[]): Promise<SweepView[]> => (await Promise.all(names.map(ofProject))).flat()
    // A team with one named project has no backend in "default".
    const ofOnlyProject = async (error: unknown): Promise<SweepView[]> => {
      if (project !== undefined || body.backend !== undefined || !(error instanceof ApiError) || error.code !== 'not_found') throw error
      const names = await projectsWithBackends(client)
      if (names.length === 1) return ofProjects(names)
      if (names.length > 1) cli.say('other projects have backends; use --all-projects or --project')
      throw error
    }
    const sweeping = all ? ofProjects(await projectsWithBackends(client)) : request().catch(ofOnlyProject)
    const sweeps = await cli.waiting(flags, 'Sweeping', sweeping)
    if (sweeps.length === 0 && refusals[0]) throw refusals[0]
    const standing = flags['json'] === true ? [] : await findingsForPerson(client, sweeps)
    const flagged = sweeps.some((one) => reviewCount(one) > 0)
    const dismissed = await dismissedIn(client, flags['json'] === true ? [] : sweeps)
    const needsReview = standing.length > 0 || flagged
    const detail = flags['verbose'] === true ? 'full' : 'summary'
    cli.show(
      flags,
      sweeps,
      () =>
        `${sweeps.map((one) => describeSweep(cli, one, { detail, findings: standing, needsReview, dismissed: dismissed.get(one) })).join('\n')}${personText(cli, standing)}`,
    )
    if (!all && project === undefined && body.backend === undefined && flags['json'] !== true) {
      const others = (await projectsWithBackends(client)).filter((name) => sweeps.every((one) => one.project !== name))
      const names = `${others.slice(0, 5).join(', ')}${others.length > 5 ? ', …' : ''}`
      if (others.length > 0) cli.say(`${counted(others.length, 'other project')} not swept (${names}); use --all-projects or --project`)
    }
    if (sweeps.some((one) => one.outcome === 'failed')) cli.exitCode = exitCodes.removalFailed
    else if (sweeps.some((one) => one.state === 'pending')) cli.exitCode = exitCodes.waitTimeout
  })
}
