/** An application's release file: its releases, each built from Compose files or a chart, and values. */
import { readChartReference, readRepositories, type ChartReference } from './chart/reference.ts'
import type { Document } from '../../lib/yaml/document.ts'
import type { Fault } from '../../lib/yaml/fault.ts'
import { caseTwins, nameProblem, releaseName } from '../../model/swarm/names.ts'
import { blame, flag, listAt, mapping, readerOf, text, texts, whole, type Reader } from './reader.ts'
import { folderOf, joinPath } from './repository-path.ts'

export interface ReleaseEntry {
  name: string
  /** Paths in the repository; each overrides the ones before it. */
  compose: readonly string[]
  /** If it is set, `compose` is empty. */
  chart?: ChartReference
  /** Paths in the repository; each overrides the ones before it. Only a chart's values may be nested. */
  values: readonly string[]
  /** Lower ones are applied first. */
  wave: number
  /** Objects of an existing stack with this name may be adopted. */
  adopt: boolean
  /** Its index in the file. */
  index: number
}

export type ReleaseFileResult = { ok: true; releases: ReleaseEntry[] } | { ok: false; faults: Fault[] }

/** `file` is the release file's path in its repository. Paths in it are relative to its folder. */
export const readReleaseFile = (document: Document, file: string): ReleaseFileResult => {
  const reader = readerOf(document)
  const releases: ReleaseEntry[] = []
  // swarmcli's `owner` is ignored: the owner is always the application that references this file.
  if (mapping(reader, [], ['apiVersion', 'owner', 'repositories', 'releases'])) {
    const repositories = readRepositories(reader)
    const version = text(reader, ['apiVersion'])
    if (version !== undefined && version !== 'v1')
      blame(reader, ['apiVersion'], `unsupported apiVersion "${version}"`, 'Use v1, or omit the key')
    const list = listAt(reader, ['releases'], 'Write "releases: []" for no releases')
    for (const index of (list ?? []).keys()) {
      const release = readRelease(reader, index, folderOf(file), repositories)
      if (release) releases.push(release)
    }
  }
  for (const { name, twin } of caseTwins(releases.map((one) => one.name))) {
    const index = releases.findLast((one) => one.name === name)?.index ?? 0
    const said =
      name === twin ? `duplicate release name "${name}"` : `"${name}" and "${twin}" conflict, because Swarm names are case-insensitive`
    blame(reader, ['releases', index, 'name'], said, 'Use unique names')
  }
  return reader.faults.length > 0 ? { ok: false, faults: reader.faults } : { ok: true, releases }
}

const readRelease = (reader: Reader, index: number, folder: string, repositories: ReadonlyMap<string, string>): ReleaseEntry | null => {
  const path = ['releases', index]
  const given = mapping(reader, path, ['name', 'compose', 'chart', 'version', 'values', 'wave', 'adopt'])
  if (given === null) return null
  const name = text(reader, [...path, 'name'], 'Give the release a name')
  if (name !== undefined) {
    const problem = releaseName.test(name)
      ? nameProblem('config', `${name}_x`)
      : `"${name}" is not a valid release name, because Swarm would reject the service names that start with it`
    if (problem) blame(reader, [...path, 'name'], problem, 'Use letters, digits, "-" and "_", starting and ending with a letter or digit')
  }
  const files = (key: 'compose' | 'values'): string[] =>
    texts(reader, [...path, key]).flatMap((named, at) => {
      const joined = joinPath(folder, named)
      if (joined !== null && joined !== '') return [joined]
      blame(
        reader,
        [...path, key, at],
        `"${named}" is not a path inside the repository`,
        "Use a path relative to this file's directory that stays inside the repository",
      )
      return []
    })
  const isChart = 'chart' in given
  const misplaced = isChart ? 'compose' : 'version'
  if (misplaced in given)
    blame(reader, [...path, misplaced], `${misplaced} cannot be used ${isChart ? 'with' : 'without'} chart`, 'Remove the key', 'key')
  const chart = isChart ? readChartReference(reader, path, folder, repositories) : null
  const listed = isChart
    ? null
    : listAt(reader, [...path, 'compose'], 'List its Compose files: compose: [docker-compose.yml], or set chart')
  if (listed?.length === 0) blame(reader, [...path, 'compose'], 'the release has no Compose file', 'List at least one')
  const compose = listed === null ? [] : files('compose')
  const values = files('values')
  const wave = whole(reader, [...path, 'wave'], { least: -1000, most: 1000, otherwise: 0 })
  return name === undefined
    ? null
    : { name, compose, ...(chart && { chart }), values, wave, adopt: flag(reader, [...path, 'adopt'], false), index }
}
