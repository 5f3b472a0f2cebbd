import { mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { expect, it, onTestFinished, vi } from 'vitest'
import { benchForAll } from '../api/support.ts'
import { directWorld } from './direct-world.ts'

const bench = benchForAll()

it('stores a token from stdin privately, sends it only to its URL, and forgets it at logout', async () => {
  const world = directWorld()
  const url = await bench().api.listen({ host: '127.0.0.1', port: 0 })
  const login = (token) => {
    const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(Readable.from([`${token}\n`]))
    return world.run(`login ${url}/ --with-token`).finally(() => stdin.mockRestore())
  }
  expect((await world.run(`login ${url}`)).err).toContain('has no single sign-on')
  expect((await login('lhx_wrongwrongwrongwrongwrong')).err).toContain('nothing was stored')
  expect((await login('')).status).toBe(2)
  expect((await world.run('logout')).out).toBe('Not signed in.\n')

  expect((await login(await bench().token('user', 'default', 'ann'))).out).toBe(`Signed in to ${url} as ann (user, project default).\n`)
  expect(statSync(join(world.data, 'login.json')).mode & 0o777).toBe(0o600)
  expect(await world.json('whoami')).toMatchObject({ url, name: 'ann' })

  const sent = []
  const other = createServer((request, response) => (sent.push(request.headers.authorization), response.writeHead(404).end()))
  await new Promise((resolve) => other.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void other.close())
  await world.run(`whoami --url http://127.0.0.1:${other.address().port}`)
  expect(sent).toEqual([undefined])

  expect((await world.run('logout')).err).toContain('stays valid')
  expect((await world.run('whoami')).err).toContain('no coordinator')
  writeFileSync(join(world.data, 'login.json'), '{')
  expect((await world.run('list')).err).toContain('login.json is damaged')
  rmSync(join(world.data, 'login.json'))
  mkdirSync(join(world.data, 'login.json'))
  expect((await world.run('list')).err).toMatch(/cannot read .*login.json: EISDIR/)
})
