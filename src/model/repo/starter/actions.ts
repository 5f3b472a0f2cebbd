/** Translates the `uses` steps of a workflow. */
import { fillAll, listOf, type Mapping, mappingOf, textOf, variablesIn } from './expressions.ts'
import { action, edits, missingService, type Note, remark, unknown } from './notes.ts'

/** The parsed `action.yml` of each action in the repository, by folder. */
export type Actions = ReadonlyMap<string, unknown>

const localFolder = (step: unknown): string | undefined => {
  const uses = textOf(mappingOf(step)['uses'])
  return /^\.(\/|$)/.test(uses) && !uses.split('/').includes('..') ? uses.replaceAll(/^\.\/?|\/$/g, '') : undefined
}

/** The folders of the repository's own actions that a workflow or an action uses. */
export const localActionsIn = (document: unknown): string[] =>
  [...Object.values(mappingOf(mappingOf(document)['jobs'])), mappingOf(document)['runs']]
    .flatMap((owner) => listOf(mappingOf(owner)['steps']))
    .flatMap((step) => localFolder(step) ?? [])

export interface InlinedStep {
  step: Mapping
  /** Its own `if` and those of the steps that use its action, each with the values that it can refer to. */
  conditions: { context: Mapping; expression: string }[]
}

/** For one job. Actions that use each other several times would otherwise grow exponentially. */
const mostInlined = { actions: 50, characters: 200_000 }

/** Replaces each composite action of the repository with its steps. One that uses itself, or exceeds the budget, is left as it is. */
export const inlineSteps = (actions: Actions, context: Mapping, steps: Mapping[], budget = { ...mostInlined }): InlinedStep[] =>
  steps.flatMap((step) => {
    const condition = { context, expression: textOf(step['if'] ?? 'true') || 'false' }
    const packages = textOf(step['uses']).includes('apt-pkgs') ? textOf(mappingOf(step['with'])['packages']) : ''
    if (packages !== '') return [{ step: { run: `apt-get install ${packages.replaceAll(/[\s,]+/g, ' ')}` }, conditions: [condition] }]
    const folder = localFolder(step)
    const definition = mappingOf(folder === undefined ? undefined : actions.get(folder))
    const runs = mappingOf(definition['runs'])
    if (runs['using'] !== 'composite' || budget.actions <= 0 || budget.characters <= 0) return [{ step, conditions: [condition] }]
    const defaults = Object.entries(mappingOf(definition['inputs'])).map(([name, input]) => [name, mappingOf(input)['default']])
    const inputs = { ...variablesIn(Object.fromEntries(defaults)), ...variablesIn(step['with']) }
    const inner = { ...context, inputs, github: { action_path: `./${folder}` } }
    const own = listOf(fillAll(inner, runs['steps']))
      .map(mappingOf)
      .map((one) => ({
        // The job's default folder does not apply inside an action.
        'working-directory': '',
        'continue-on-error': step['continue-on-error'],
        ...one,
        env: { ...mappingOf(step['env']), ...mappingOf(one['env']) },
      }))
    budget.actions -= 1
    budget.characters -= JSON.stringify(own).length
    const others = new Map([...actions].filter(([one]) => one !== folder))
    return inlineSteps(others, inner, own, budget).map((one) => ({ step: one.step, conditions: [condition, ...one.conditions] }))
  })

/** Some workflows start these two with an action. Neither needs any variable. */
export const serviceOfAction = (step: Mapping): Mapping | undefined => {
  const name = /^[^./]+\/.*(redis|mongodb)/.exec(textOf(step['uses']))?.[1]
  if (name === undefined) return undefined
  const version = textOf(mappingOf(step['with'])[`${name}-version`]).replace(/\.x$/, '') || 'latest'
  return { [name]: `${name === 'redis' ? name : 'mongo'}:${version}` }
}

const irrelevantActions = /^(?!\.).*(\bcache|upload-artifact|codecov|coveralls|harden-runner)/
const setupActions =
  /^[^.].*(\/checkout|toolchain|setup-(node|python|go|java|gradle|ruby|beam|php|uv|bun)|install-poetry|composer-install)$|^pnpm\//
const setupInputs =
  /version|cache|token|^(toolchain|distribution|persist-credentials|fetch-depth|check-latest|allow-prereleases|coverage|extensions)$/
const testActions =
  /^(?!.*(report|result|summary|publish|comment|setup|install|lint))(\.|.*(cypress|(?<![a-z])test|pytest|phpunit|tox|e2e))/i

const nameOf = (step: Mapping): string => textOf(step['uses']).replace(/@.*/, '')

export const mayRunTestAction = (step: Mapping): boolean => testActions.test(nameOf(step))

export const actionNotes = (step: Mapping): Note[] => {
  const name = nameOf(step)
  if (name === '' || irrelevantActions.test(name)) return []
  if (/postgres|mysql|mariadb|elasticsearch/.test(name)) return [missingService(`the database of the action ${name}`, edits.service)]
  if (setupActions.test(name) || serviceOfAction(step)) {
    const given = Object.keys(mappingOf(step['with'])).filter((key) => !setupInputs.test(key))
    const inputs = [...given, ...Object.keys(mappingOf(step['env']))]
    const note = serviceOfAction(step) ? action : remark
    return inputs.length === 0 ? [] : [note(`the action ${name} also had: ${inputs.join(', ')}`)]
  }
  if (mayRunTestAction(step)) return [unknown(`the action ${name}`)]
  if (/setup|install/.test(name) && !/docker\/|lint/.test(name))
    return [action(`the workflow also uses the action ${name}; if the tests need its tool, add that to install.run`)]
  return [remark(`the workflow also uses the action ${name}`)]
}
