/** Setup scripts and the guides' first commands, with the real executable in real boxes. */
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { boxAt } from '../cli/boxes/box.ts'
import { firstRunOf } from '../cli/boxes/guide.ts'
import { startDaytona } from '../support/daytona/fake.ts'
import { startGateway, withGateway } from '../support/daytona/gateway.ts'
import { scratchFolder } from '../support/git.ts'
import { addBackend, cloudGuest } from '../support/guest/cloud.ts'
import { guestSuite } from '../support/guest/index.ts'
import { startHetzner } from '../support/hetzner/server.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'

const slow = { timeout: 240_000 }
const scratch = () => {
  const { folder, remove } = scratchFolder()
  onTestFinished(remove)
  return folder
}

guestSuite('a cloud machine', () => {
  it("runs the guide's first command after its setup script", slow, async () => {
    const root = scratch()
    const [cloud, machine] = [await startHetzner(), cloudGuest(root)]
    onTestFinished(() => Promise.all([machine.stop(), cloud.stop()]))
    cloud.onCreate = (body) => machine.boot(body.user_data)
    const box = boxAt(root, null, { ...cloud.env, ...machine.env, LEASEHOLD_DATA: root })
    // It ends only once the CLI has entered and made the work folder.
    const script = 'until [ -d /home/ubuntu/work ]; do sleep 0.1; done\ntouch "/home/ubuntu/work/by-$(id -un)"'
    box.write({ 'setup.sh': script })
    expect(await box.cli([...addBackend('hetzner', cloud.settings), '--setup-file', 'setup.sh'])).toMatchObject({ status: 0 })
    expect(await box.cli(firstRunOf('hetzner'))).toMatchObject({ status: 0, out: 'by-root\nsetup.sh\n' })
  })
})

withGateway('a Daytona sandbox', () => {
  it("runs the guide's first command after its setup script", slow, async () => {
    const [root, daytona] = [scratch(), await startDaytona()]
    const gateway = await startGateway(daytona)
    onTestFinished(() => Promise.all([gateway.stop(), daytona.stop()]))
    const folders = []
    onTestFinished(() => folders.forEach((folder) => rmSync(folder, { recursive: true })))
    daytona.onExecute = ({ env, labels }, input) => {
      folders.push(`/var/tmp/leasehold-setup-${labels.leasehold_ref}`)
      return execFileSync('sh', { input, env: { ...env, PATH: process.env.PATH }, encoding: 'utf8' })
    }
    const box = boxAt(root, null, { ...daytona.env, LEASEHOLD_DATA: root })
    box.write({ 'setup.sh': `install -d -o nobody ${gateway.folder}\ntouch ${gateway.folder}/installed` })
    expect(await box.cli([...addBackend('daytona', { folder: gateway.folder }), '--setup-file', 'setup.sh'])).toMatchObject({ status: 0 })
    expect(await box.cli(firstRunOf('daytona'))).toMatchObject({ status: 0, out: 'installed\nsetup.sh\n' })
  })
})

withDocker('a Docker box', () => {
  it('runs nothing after a failed setup script and is deleted, unless it is kept for a look', slow, async () => {
    const [root, { host }, image] = [scratch(), await dockerEngine(), 'leasehold-test-setup:1']
    const shell = (script) =>
      execFileSync('sh', ['-ec', script], { cwd: root, env: { ...process.env, DOCKER_HOST: host }, encoding: 'utf8' })
    shell(`mkdir -p image/bin && cp /bin/busybox image/bin && image/bin/busybox --install image/bin
      tar -C image -c . | docker import --change 'ENV PATH=/bin' --change 'USER 1000' - ${image}`)
    onTestFinished(() => void shell(`docker rmi ${image}`))
    const box = boxAt(root, 'lh_0123456789ac', { LEASEHOLD_DATA: root, LEASEHOLD_DOCKER_HOST: host })
    const cli = (line) => box.cli(line.split(' '))
    box.write({ 'bad.sh': 'echo "E: no such package"; exit 100', 'good.sh': 'echo "echo made" > /bin/make; chmod +x /bin/make' })
    expect(await cli('backend update local --direct --setup-file good.sh')).toMatchObject({
      err: expect.stringContaining('process cannot run'),
    })
    await cli(`backend add boxes --provider docker --image ${image} --set pull=never --set graceSeconds=0 --default --setup-file bad.sh`)
    const failed = { err: expect.stringMatching(/setup: E: no such package\n.*setup script exited with status 100/s) }
    expect(await cli('run -- echo ran')).toMatchObject({ status: 125, out: '', ...failed })
    expect(shell(`docker ps --all --quiet --filter ancestor=${image}`)).toBe('')
    await cli(`warmup --id ${box.id}`)
    expect(await cli(`ssh ${box.id} -- echo ran`)).toMatchObject({ status: 0, out: 'ran\n', ...failed })
    await cli(`stop ${box.id}`)
    await cli('backend update boxes --setup-file good.sh')
    expect(await cli('run -- make')).toMatchObject({ status: 0, out: 'made\n' })
  })
})
