import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { openSharedSession } from '../../src/leasing/shared-session.ts'
import { scratchFolder } from '../support/git.ts'

it('picks up a new sign-in to its coordinator, but never sends that of another', async () => {
  const { folder, remove } = scratchFolder()
  const server = createServer(({ headers }, response) => response.end(JSON.stringify([headers.authorization])))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(remove)
  onTestFinished(() => server.close().closeAllConnections())
  const url = `http://127.0.0.1:${server.address().port}`
  const signIn = (login) => writeFileSync(join(folder, 'login.json'), JSON.stringify(login))
  signIn({ url, token: 'first' })
  const { session } = await openSharedSession({ environment: { LEASEHOLD_DATA: folder }, folder, home: folder }, () => {})
  signIn({ url: `${url}/other`, token: 'foreign' })
  expect(await session.client.get('/')).toEqual(['Bearer first'])
  signIn({ url, token: 'second' })
  expect(await session.client.get('/')).toEqual(['Bearer second'])
})
