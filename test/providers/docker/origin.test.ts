/** When an image counts as the same, and as present. */
import { expect, it } from 'vitest'
import { findImage } from '../../../src/providers/docker/image.ts'
import { imageDigest } from '../../../src/providers/docker/origin.ts'

const image = { Id: 'sha256:1', RootFS: { Layers: ['a', 'b'] }, Config: { Env: ['A=1'], Cmd: ['sh'] } }
const withConfig = (changes) => ({ Config: { ...image.Config, ...changes } })

it.each([
  ['its id', { Id: 'sha256:2' }, true],
  ['empty fields', withConfig({ User: '', Entrypoint: null, Volumes: {} }), true],
  ['its labels', withConfig({ Labels: { built: 'today' } }), true],
  ['a layer', { RootFS: { Layers: ['a', 'c'] } }, false],
  ['a variable', withConfig({ Env: ['A=2'] }), false],
  ['its user', withConfig({ User: 'guest' }), false],
  ['its volumes', withConfig({ Volumes: { '/data': {} } }), false],
])('compares an image that differs in %s', (_, changes, isSame) => {
  expect(imageDigest({ ...image, ...changes }) === imageDigest(image)).toBe(isSame)
})

it.each([
  ['node:24', 'docker.io/library/node:24', image],
  ['team/app', 'docker.io/team/app', image],
  ['corp.example/app', 'docker.io/corp.example/app', null],
])('asks again for %s by its full name on Docker Hub', async (name, known, found) => {
  const api = { image: (asked) => Promise.resolve(asked === known ? image : null) }
  expect(await findImage(api, name, undefined, new AbortController().signal)).toBe(found)
})
