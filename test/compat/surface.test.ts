import { Command } from 'commander'
import { describe, expect, it } from 'vitest'
import { current } from './build.ts'
import { losses } from './compare.ts'
import { latestRelease, readJson, withUpgraded } from './fixtures.ts'
import { breakingChanges, type Document, type Operation, type Schema } from './openapi.ts'
import { commandsOf, describeCommand, namesIn, type CommandSurface } from './surface.ts'

type Commands = Record<string, CommandSurface>

const brokenCommands = (before: Commands, after: Commands): string[] =>
  Object.entries(before).flatMap(([line, old]) => {
    const now = after[line]
    if (now === undefined) return `${line} was removed`
    return [
      ...old.accepts.filter((one) => !now.accepts.includes(one)).map((one) => `${line} lost ${one}`),
      ...now.requires.filter((one) => !old.requires.includes(one)).map((one) => `${line} requires ${one}`),
    ]
  })

describe('the public surface of the latest release', () => {
  it('keeps its routes and JSON fields', async () => {
    await withUpgraded(latestRelease, {}, async ({ get }) => {
      const changes = breakingChanges(readJson(latestRelease, 'openapi.json'), await get('/openapi.json'))
      expect(changes).toEqual([])
    })
  })

  it('keeps its commands, flags and arguments', async () => {
    const before = readJson<Commands>(latestRelease, 'commands.json')
    const after = await commandsOf(current, [...Object.keys(before), 'no-such-command'])
    expect(brokenCommands(before, after)).toEqual([])
    expect(after).not.toHaveProperty('no-such-command')
  })

  it('keeps its codes, settings, environment variables, exit statuses and exports', async () => {
    const before = readJson<object>(latestRelease, 'names.json')
    const after = await namesIn(current)
    expect(losses(before, after)).toEqual([])
    expect(losses(before, { ...after, events: ['added', ...after.events] })).toEqual([])
    expect(losses(before, { ...after, events: after.events.filter((code) => code !== 'removal.gone') })).toHaveLength(1)
    expect(losses(before, { ...after, exitStatuses: { ...after.exitStatuses, usage: 64 } })).toHaveLength(1)
  })
})

describe('the comparison of commands', () => {
  const stop = () => new Command('stop').argument('[id]')
  it.each([
    [stop().option('-w, --wait <time>').option('--added').argument('[added]'), []],
    [stop().option('--wait <time>'), ['stop lost -w=']],
    [stop().option('-w, --wait'), ['stop lost -w=', 'stop lost --wait=']],
    [stop().requiredOption('-w, --wait <time>'), ['stop requires --wait']],
    [new Command('stop').option('-w, --wait <time>').argument('<id>'), ['stop requires argument 1']],
    [null, ['stop was removed']],
  ])('case %# reports only breaking changes', (command, broken) => {
    const before = { stop: describeCommand(stop().option('-w, --wait <time>')) }
    expect(brokenCommands(before, command === null ? {} : { stop: describeCommand(command) })).toEqual(broken)
  })
})

describe('the comparison of OpenAPI documents', () => {
  const text: Schema = { type: 'string' }
  const state: Schema = { type: 'string', enum: ['a', 'b'] }
  const object = (properties: Record<string, Schema>, ...required: string[]): Schema => ({ type: 'object', properties, required })
  const thing = object({ id: text, state }, 'id')
  const document = (request: Schema, Response: Schema, parameters: Operation['parameters'] = []): Document => {
    const body = (schema: Schema) => ({ content: { 'application/json': { schema } } })
    const post = { parameters, requestBody: body(request), responses: { 200: body({ $ref: '#/components/schemas/Response' }) } }
    return { paths: { '/x': { post } }, components: { schemas: { Response } } }
  }
  const larger = object({ id: text, state: { ...state, enum: ['a', 'b', 'c'] }, added: object({ inner: text }, 'inner') }, 'id')
  const union = { anyOf: [thing, object({ other: text }, 'other')] }

  it.each([
    ['added fields and values', document(larger, larger), []],
    ['added variants', document(union, union), []],
    ['a removed route', { ...document(thing, thing), paths: {} }, ['POST /x was removed']],
    ['a removed request field', document(object({ id: text }, 'id'), thing), ['POST /x body.state was removed']],
    ['a removed response field', document(thing, object({ state })), ['POST /x 200.id was removed']],
    ['an optional response field', document(thing, object({ id: text, state })), ['POST /x 200.id became optional']],
    ['another type', document(thing, object({ id: { type: 'integer' }, state }, 'id')), ['POST /x 200.id changed its type']],
    ['a removed value', document(object({ id: text, state: { ...state, enum: ['a'] } }), thing), ['POST /x body.state lost a value']],
    ['a field made required', document({ ...thing, required: ['state'] }, thing), ['POST /x body.state became required']],
    ['a new required field', document({ ...larger, required: ['added'] }, thing), ['POST /x body.added became required']],
    [
      'a new required parameter',
      document(thing, thing, [{ in: 'query', name: 'q', required: true, schema: text }]),
      ['POST /x query q became required'],
    ],
  ])('classifies %s', (_title, after, changes) => {
    expect(breakingChanges(document(thing, thing), after)).toEqual(changes)
  })
})
