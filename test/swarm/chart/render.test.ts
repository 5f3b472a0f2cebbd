import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { allowedNames } from '../../../src/swarm/model/chart/functions.ts'
import { scanTemplate } from '../../../src/swarm/model/chart/scan.ts'
import { faultLine } from '../../../src/lib/yaml/fault.ts'
import { createHelm } from '../../../src/swarm/chart/helm.ts'
import { folderTree } from '../../../src/swarm/folder-tree.ts'
import { defaultLimits, openRepository } from '../../../src/swarm/git/repository.ts'
import { loadReleases } from '../../../src/swarm/load-app-set.ts'
import { renderReleases } from '../../../src/swarm/render-releases.ts'
import { validateFile } from '../../../src/swarm/validate.ts'
import { archiveOf, helmPath, siteChart, under, withHelm } from '../../support/charts.ts'
import { makeRepository, scratchFolder } from '../../support/git.ts'
import { mentions } from '../../support/mentions.ts'
import { memoryTree } from '../../support/releases.ts'
import { patience } from '../../support/until.ts'

const releases = 'releases: [{name: web, chart: ./site, values: [own.yaml]}]'
const filesWith = (chart: object, own = '') => ({
  'r.yaml': releases,
  'own.yaml': own,
  ...under('site', { ...siteChart('1.10'), ...chart }),
})

const renderTree = async (tree, helmOptions = {}) => {
  const loaded = await loadReleases(tree, 'r.yaml')
  // On a busy machine, the default time limit could expire before Helm reaches the memory limit.
  const helm = createHelm({ folder: tmpdir(), searchPath: helmPath, timeoutMs: 60_000 * patience, ...helmOptions })
  const allow = { hostPaths: [], secrets: [], configs: [], volumes: [], networks: [] }
  const { rendered, faults } = await renderReleases({
    tree,
    releases: loaded.releases,
    releaseFile: loaded.document,
    allow,
    charts: { helm },
  })
  return { faults: faults.map(faultLine), objects: rendered[0]?.objects, warnings: rendered[0]?.warnings.map(faultLine) }
}
const render = (chart: object, own = '', helmOptions = {}) => renderTree(memoryTree(filesWith(chart, own)), helmOptions)
const extra = (text: string) => ({ 'templates/z.yaml': text })
const noHelm = { searchPath: '/nonexistent' }

const repository = () => {
  const scratch = scratchFolder()
  onTestFinished(scratch.remove)
  return { ...makeRepository(join(scratch.folder, 'repo')), cache: join(scratch.folder, 'cache') }
}

describe('before Helm starts, a chart', () => {
  it.each(['env', 'expandenv', 'getHostByName', 'tpl', 'include', 'lookup', 'now', 'randAlpha', 'genCA', 'uuidv4', 'keys', 'values'])(
    'is refused if it calls %s',
    async (name) => {
      const { faults } = await render(extra(`{{/* " */}}\n{{ print "}}\\"" '"' \`\\\` (${name} 1) }}`), '', noHelm)
      expect(faults).toEqual([mentions('site/templates/z.yaml:2:26:', `function ${name}`)])
    },
  )

  it('may use those words in text, comments, strings, fields and variables', () => {
    const text =
      'env toYaml {{- /* now }} {{ env */ -}} {{ $env := .Values.now.env | default "tpl toYaml" 1e3 0x1F }}{{ keys $env | sortAlpha }}'
    expect(scanTemplate({ file: 'f', text })).toEqual({ file: 'f', text, faults: [] })
  })

  it.each([
    [{ 'values.schema.json': '{"allOf": [{"$ref": "other.json"}]}' }, '$ref points outside the schema'],
    [{ 'values.schema.json': '{"$schema": "other.json"}' }, '$schema points outside the schema'],
    [{ 'values.schema.json': '{' }, 'not valid JSON'],
    [{ 'values.yaml': 'sops: {mac: "ENC[AES256_GCM,data:x]"}' }, 'encrypted chart values are not supported'],
    [{ 'values.yaml': '[1]' }, 'must be a mapping'],
    [{ 'values.yaml': 'id: 9223372036854775808' }, 'does not fit in 64 bits'],
    [{ 'Chart.yaml': 'name: site' }, 'version is missing'],
    [{ 'Chart.yaml': '{apiVersion: v2, name: a, version: 1}' }, 'unsupported apiVersion'],
    [{}, 'r.yaml:1:31: chart ./site: the helm program was not found'],
  ])('with %j fails: %s', async (chart, message) => {
    expect((await render(chart, '', noHelm)).faults).toEqual([expect.stringContaining(message)])
  })

  it.each([
    ['../../own.yaml', 'a symlink points outside site'],
    ['stack.yaml', 'the helm program was not found'],
  ])('follows a symlink to %s only within its folder', async (target, message) => {
    const { folder, cache, commit } = repository()
    commit(filesWith({}), { 'site/templates/link.yaml': target })
    const { tree } = await openRepository({ url: folder, cache, credential: null, limits: defaultLimits, environment: process.env }).fetch(
      'main',
    )
    for (const one of [tree, folderTree(folder)]) expect((await renderTree(one, noHelm)).faults).toEqual([expect.stringContaining(message)])
  })
})

withHelm('a rendered chart', () => {
  it('has exact values, merged templates, literal dollars and its files', async () => {
    const expressions = {
      INTEGERS: ['{{ .Values.ttl }} {{ .Values.big }} {{ eq .Values.ttl 31536000 }}', '31536000 9007199254740993 true'],
      FLOATS: ['{{ kindOf .Values.one }} {{ .Values.kilo }}', 'float64 1000'],
      MERGED: ['{{ toJson .Values.map }}', '{"80":"no","a":1,"b":null,"list":[3]}'],
      TEXT: ['{{ .Values.text }}', '}} "é" \\ {{ now }}'],
      YAML: ['{{ dict "a" (fromJson "[1]") | toYaml | quote }}', '"a:\\n  - 1"'],
      CONTEXT: ['{{ .Release.Name }} {{ .Release.Namespace }} {{ .Release.Revision }} {{ .Chart.Name }}', 'web web 1 site'],
      HELPERS: ['{{ template "who" }} {{ template "templates/_b.tpl" }}', 'last file'],
      ABSENT: ['{{ if or (.Values.no).child .Files }}yes{{ else }}no{{ end }}', 'no'],
      DOLLARS: ['$$a ${B} $$$c', '$a ${B} $$c'],
    }
    const variables = Object.entries(expressions).map(([name, [text]]) => `      ${name}: '${text}'\n`)
    const { faults, objects } = await render(
      {
        'values.yaml':
          'app: {image: "app:1", replicas: 1}\nttl: 31536000\nbig: 9007199254740993\none: 1.0\nkilo: 1e3\nmap: {a: 1, b: 2, list: [1, 2], 80: no}',
        'templates/_a.tpl': '{{ define "who" }}first{{ end }}not: [yaml',
        'templates/_b.tpl': '{{ define "who" }}last{{ end }}file',
        'templates/empty.yaml': '',
        ...extra(
          `version: 2\nconfigs: {own: {file: "values/pages[0].body"}}\nservices:\n  app:\n    configs: [own]\n    environment:\n${variables.join('')}`,
        ),
      },
      `app: {replicas: 3}\nmap: {b: null, list: [3]}\npages: [{body: "$$ hello"}]\ntext: '${expressions.TEXT[1]}'`,
    )
    expect(faults).toEqual([])
    const [{ TaskTemplate: task, Mode: mode }] = objects.services
    expect(task.ContainerSpec.Env).toEqual(
      [...Object.entries(expressions).map(([name, [, value]]) => `${name}=${value}`), 'VERSION=1.10'].toSorted(),
    )
    expect([mode.Replicated.Replicas, task.ContainerSpec.Configs.map((one) => one.ConfigName)]).toEqual([3, ['web_own']])
    expect(objects.configs.map((one) => Buffer.from(one.Data.reveal()).toString())).toEqual(['$$ hello', 'page 1.10'])
  })

  it('can call every allowed function, and names each part that is left out', async () => {
    const functions = [...allowedNames].slice([...allowedNames].indexOf('and'))
    const { faults, warnings } = await render({
      ...extra(`{{ if false }}{{ ${functions.join(' | ')} }}{{ end }}`),
      'Chart.yaml': '{name: a, version: 1, swarmcliVersion: ">=2", dependencies: [{name: b}]}',
      'values.schema.json':
        '{"$schema": "http://json-schema.org/draft-07/schema#", "$ref": "#/definitions/a", "definitions": {"a": {"required": ["app"]}}}',
      'requirements.yaml': '',
      'charts/b/Chart.yaml': '',
      'templates/more/a.yaml': '',
    })
    expect(faults).toEqual([])
    expect(warnings).toEqual(
      ['swarmcliVersion', 'dependencies', 'requirements.yaml', 'subcharts', 'subfolders'].map((name) => mentions(name)),
    )
  })

  it.each([
    [extra('services: {app: {user: "{{ .Values.typo }}"}}'), ['z.yaml (rendered):1:', 'services.app.user uses a value that is not set']],
    [extra('\n{{ if .Values.no.child }}{{ end }}'), ['site/templates/z.yaml:2:', 'write (.Values.parent).child']],
    [extra('{{ fail "set a host" }}'), ['site/templates/z.yaml:1:1: release web: set a host']],
    [extra('\n\n{{ if }}'), ['site/templates/z.yaml:3:', 'missing value for if']],
    [extra('{{ repeat 2000000000 "#" | len }}'), ['1 GiB of memory']],
    [extra('configs: {page: {file: files/../../own.yaml}}'), ['points outside the chart']],
    [extra('secrets: {key: {file: values/app.image}}'), ['values/KEY for a config']],
    [extra('services: {app: {volumes: ["/srv:/srv"]}}'), ['allow.hostPaths']],
    [{ 'templates/stack.yaml': '{{/* nothing */}}' }, ['no services are defined']],
    [{ 'values.schema.json': '{"required": ["host"]}' }, ['release web: values', 'host']],
  ])('fails with %j', async (chart, words) => {
    const { faults } = await render(chart)
    expect(faults).toEqual([mentions(...words)])
    expect(faults[0]).not.toContain('wrapper')
  })

  it('is stopped at its output limit', async () => {
    // Helm itself needs seconds to print this much.
    const { folder } = repository()
    writeFileSync(join(folder, 'helm'), '#!/bin/sh\nexec head -c 9000000 /dev/zero', { mode: 0o755 })
    expect((await render({}, '', { searchPath: `${folder}:${helmPath}` })).faults).toEqual([mentions('larger than 8 MiB')])
  })

  it('is stopped at its time limit', async () => {
    const endless = extra('{{ range until 100000 }}{{ range until 100000 }}{{ end }}{{ end }}')
    expect((await render(endless, '', { timeoutMs: 200 })).faults).toEqual([mentions('ran for more than 0.2 s')])
  })

  it('is validated offline if it is a folder or an archive, and otherwise reported as unchecked', async () => {
    const { folder, commit } = repository()
    const charts = {
      packed: { path: 'site.tgz' },
      wrong: { path: 'site', values: ['own.yaml'] },
      elsewhere: { path: 'other' },
      remote: { ref: 'ops/site', version: '1.0.0', repositories: [{ name: 'ops', url: 'https://127.0.0.1:1' }] },
    }
    const applications = Object.entries(charts).map(([name, chart]) => ({ name, source: { repoURL: folder, revision: 'main', chart } }))
    commit({
      ...filesWith({}, 'app: {image: UPPER}'),
      'site.tgz': archiveOf(under('site', siteChart('1'))),
      'set.yaml': JSON.stringify({ applications }),
    })
    expect(await validateFile(join(folder, 'set.yaml'), folder, helmPath)).toMatchObject({
      releases: [{ name: 'packed', configs: 1 }, { name: 'wrong' }],
      faults: [{ message: mentions('wrong_app', 'not a valid reference') }],
      warnings: [{ message: mentions('elsewhere was not checked') }, { message: mentions('remote was not checked') }],
    })
  })
})
