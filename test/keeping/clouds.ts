/**
 * One engine and one leased box on each provider, with what a person can do to the box at the provider. Each action returns a function
 * that undoes it. A provider that lacks a sign lacks its action.
 */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { createSimulatedProvider } from '../../src/providers/simulated/index.ts'
import { closeOwners } from '../../src/store/ledger.ts'
import { awsWorld } from '../providers/aws/support.ts'
import { azureWorld, group, sshPublicKey } from '../providers/azure/support.ts'
import { testWorld } from '../providers/gcp/support.ts'
import { hetznerWorld } from '../providers/hetzner/support.ts'
import { cloudEngine } from '../support/cloud-engine.ts'
import { drain } from '../support/drain.ts'
import { elapse, elapsed } from '../support/elapse.ts'
import { slept } from '../support/suspend.ts'

const set = (object, key, value) => {
  const before = object[key]
  object[key] = value
  return () => (before === undefined ? delete object[key] : Object.assign(object, { [key]: before }))
}

const engineOn = async (provider, config, input = { sshPublicKey }, options = {}) => {
  const e = await cloudEngine(provider, 'cloud', config, { input, ...options })
  return Object.assign(e, {
    /** Lets time pass, with the periodic tasks. */
    async pass(minutes, stepMinutes = 1) {
      for (let left = minutes; left > 0; left -= stepMinutes) {
        await elapse(e.store, stepMinutes * 60_000)
        await e.engine.runDue('all')
        await drain(e.engine)
      }
    },
    /** Ends the lease in the records only, which makes its box an orphan. */
    abandon: (lease) =>
      e.store.write(async (tx) => {
        const ended = { state: 'released', release_deletes: 1, ended_at: tx.now, due_at: null }
        await tx.db.updateTable('leases').set(ended).where('id', '=', lease.id).execute()
        const terminated = { state: 'terminated', terminated_at: tx.now, changed_at: tx.now, due_at: null }
        await tx.db.updateTable('instances').set(terminated).where('id', '=', lease.instanceID).execute()
        await closeOwners(tx, [lease.ref])
      }),
  })
}

/** The cloud's clock follows the engine's. */
export const simulated = async (settings = {}, options = {}) => {
  const folder = mkdtempSync(join(tmpdir(), 'keeping-'))
  let start = Date.now() - elapsed() - slept()
  const now = () => start + elapsed() + slept()
  const provider = createSimulatedProvider({ dataFolder: folder, now })
  const cloud = openCloud(join(folder, 'simulated.db'), now)
  onTestFinished(() => cloud.close())
  const e = await engineOn(provider, { group: 'full', cascade: 'auto-delete', locations: ['sim-a'], ...settings }, {}, options)
  start = (await elapse(e.store, 0)) - elapsed() - slept()
  const exists = (id) => ['terminated', 'deleted', undefined].every((state) => cloud.get(id)?.state !== state)
  const label = (id, key, value) => {
    cloud.addTags(id, { [key]: value })
    return () => unlabel(id, key)
  }
  const unlabel = (id, key) => cloud.addTags(id, { [key]: null })
  const attach = (member, target, onEnd) => cloud.attach({ member, target, onEnd })
  const boxOf = (lease) => {
    const machine = lease.cloudID
    const member = cloud.look(machine).neighbours.find(({ kind }) => kind === 'disk')?.id
    const foreign = (onEnd) => {
      const [{ id }] = cloud.launch([{ kind: 'disk', location: 'sim-a', name: 'theirs', tags: {} }]).resources
      attach(id, machine, onEnd)
      return { id, undo: () => cloud.detach(id) }
    }
    return {
      lease,
      machine,
      member,
      location: 'sim-a',
      labelMachine: (key, value) => label(machine, key, value),
      labelMember: (key, value) => label(member, key, value),
      unlabelMember: (key) => unlabel(member, key),
      memberLabels: () => cloud.get(member).tags,
      protect() {
        cloud.setProtection(machine, 'on')
        return () => cloud.setProtection(machine, 'off')
      },
      attachForeign: () => foreign('delete'),
      attachForeignWithoutCascade: () => foreign('keep'),
      turnFlagOff() {
        attach(member, machine, 'keep')
        return () => attach(member, machine, 'delete')
      },
      stop: () => cloud.stop(machine),
      start: () => cloud.start(machine),
      deleteMachine: () => cloud.end(machine),
    }
  }
  return Object.assign(e, {
    cloud,
    exists,
    boxOf,
    leftovers: () => cloud.all().flatMap(({ id }) => (exists(id) ? [id] : [])),
    box: async (input = {}) => boxOf(await e.lease(input)),
  })
}

export const aws = async (settings = {}) => {
  const world = await awsWorld({ marginSeconds: 120, ...settings })
  onTestFinished(world.dispose)
  const { ec2 } = world
  const e = await engineOn(world.provider, { ...world.config, scratchLabel: settings.scratchLabel })
  const unlabel = (id, Key) => ec2.deleteTags({ Resources: [id], Tags: [{ Key }] })
  const label = async (id, Key, Value) => {
    await ec2.createTags({ Resources: [id], Tags: [{ Key, Value }] })
    return () => unlabel(id, Key)
  }
  const box = async (input = {}) => {
    const lease = await e.lease(input)
    const InstanceId = lease.cloudID
    const [instance] = (await ec2.describeInstances({ InstanceIds: [InstanceId] })).Reservations[0].Instances
    const [{ DeviceName: root, Ebs }] = instance.BlockDeviceMappings
    const flag = (DeviceName, DeleteOnTermination) =>
      ec2.modifyInstanceAttribute({ InstanceId, BlockDeviceMappings: [{ DeviceName, Ebs: { DeleteOnTermination } }] })
    const protection = (Value) => ec2.modifyInstanceAttribute({ InstanceId, DisableApiTermination: { Value } })
    const foreign = async (cascades, Tags = [{ Key: 'Name', Value: 'theirs' }]) => {
      const zone = instance.Placement.AvailabilityZone
      const { VolumeId } = await ec2.createVolume({
        AvailabilityZone: zone,
        Size: 1,
        TagSpecifications: [{ ResourceType: 'volume', Tags }],
      })
      await ec2.attachVolume({ InstanceId, VolumeId, Device: '/dev/sdf' })
      await flag('/dev/sdf', cascades)
      return {
        id: VolumeId,
        undo: () => ec2.detachVolume({ InstanceId, VolumeId, Device: '/dev/sdf' }),
        turnFlagOff: () => flag('/dev/sdf', false),
      }
    }
    const memberTags = async () => (await ec2.describeVolumes({ VolumeIds: [Ebs.VolumeId] })).Volumes[0].Tags
    return {
      lease,
      machine: InstanceId,
      member: Ebs.VolumeId,
      location: 'us-east-1',
      labelMachine: (key, value) => label(InstanceId, key, value),
      labelMember: (key, value) => label(Ebs.VolumeId, key, value),
      unlabelMember: (key) => unlabel(Ebs.VolumeId, key),
      memberLabels: async () => Object.fromEntries((await memberTags()).map(({ Key, Value }) => [Key, Value])),
      async protect() {
        await protection(true)
        return () => protection(false)
      },
      attachForeign: () => foreign(true),
      attachForeignWithoutCascade: () => foreign(false),
      attachCopy: async () => foreign(true, await memberTags()),
      async turnFlagOff() {
        await flag(root, false)
        return () => flag(root, true)
      },
      stop: () => ec2.stopInstances({ InstanceIds: [InstanceId] }),
      start: () => ec2.startInstances({ InstanceIds: [InstanceId] }),
      deleteMachine: () => ec2.terminateInstances({ InstanceIds: [InstanceId] }),
    }
  }
  return Object.assign(e, { world, box, leftovers: () => world.leftovers(), exists: async (id) => (await world.leftovers()).includes(id) })
}

export const gcp = async (settings = {}) => {
  const world = await testWorld({ marginSeconds: 120, ...settings })
  const { instances, disks } = world.gcp
  const e = await engineOn(world.provider, { ...world.config, scratchLabel: settings.scratchLabel })
  const leftovers = () => [...instances.values(), ...disks.values()].map(({ name }) => name)
  // Compute Engine allows only lower case in labels.
  const label = (item, key, value) => {
    item.labels = { ...item.labels, [key.toLowerCase()]: value }
    return () => delete item.labels[key.toLowerCase()]
  }
  const box = async (input = {}) => {
    const lease = await e.lease(input)
    const instance = [...instances.values()].find(({ name }) => name === lease.cloudID)
    const disk = [...disks.values()].find(({ selfLink }) => selfLink === instance.disks[0].source)
    const foreign = (autoDelete) => {
      const other = world.launch('theirs', {}, instance.zone.split('/').at(-1))
      instances.delete(other.id)
      for (const one of disks.values()) if (one.selfLink === other.disks[0].source) one.users = [instance.selfLink]
      instance.disks.push({ source: other.disks[0].source, autoDelete })
      return { id: 'theirs-boot', undo: () => instance.disks.pop() }
    }
    return {
      lease,
      machine: instance.name,
      member: disk.name,
      location: 'us-central1',
      labelMachine: (key, value) => label(instance, key, value),
      labelMember: (key, value) => label(disk, key, value),
      unlabelMember: (key) => delete disk.labels[key],
      memberLabels: () => disk.labels,
      protect: () => set(instance, 'deletionProtection', true),
      attachForeign: () => foreign(true),
      attachForeignWithoutCascade: () => foreign(false),
      turnFlagOff: () => set(instance.disks[0], 'autoDelete', false),
      stop: () => set(instance, 'status', 'TERMINATED'),
      start: () => set(instance, 'status', 'RUNNING'),
      deleteMachine: () => world.gcp.drop(instance),
    }
  }
  return Object.assign(e, { world, box, leftovers, exists: (id) => leftovers().includes(id) })
}

export const hetzner = async (settings = {}) => {
  const world = await hetznerWorld({ marginSeconds: 120, ...settings })
  const { servers, primary_ips: addresses, ssh_keys: keys } = world.fake
  const e = await engineOn(world.provider, { ...world.config, scratchLabel: settings.scratchLabel })
  const named = (kind, items) => [...items.keys()].map((id) => `${kind}-${id}`)
  const leftovers = () => [...named('server', servers), ...named('primary-ip', addresses), ...named('ssh-key', keys)]
  const label = (item, key, value) => {
    item.labels = { ...item.labels, [key]: value }
    return () => delete item.labels[key]
  }
  const box = async (input = {}) => {
    const lease = await e.lease(input)
    const server = world.serverOf({ nativeId: lease.cloudID })
    const address = addresses.get(server.public_net.ipv4.id)
    const foreign = (autoDelete) => {
      const theirs = { ...address, id: address.id + 1000, name: 'theirs', labels: {}, type: 'ipv6', auto_delete: autoDelete }
      addresses.set(theirs.id, theirs)
      const undo = set(server.public_net, 'ipv6', { id: theirs.id, ip: '::1/128', blocked: false, dns_ptr: [] })
      return { id: `primary-ip-${theirs.id}`, undo }
    }
    return {
      lease,
      machine: lease.cloudID,
      member: `primary-ip-${address.id}`,
      location: server.location.name,
      labelMachine: (key, value) => label(server, key, value),
      labelMember: (key, value) => label(address, key, value),
      unlabelMember: (key) => delete address.labels[key],
      memberLabels: () => address.labels,
      protect: () => set(address.protection, 'delete', true),
      attachForeign: () => foreign(true),
      attachForeignWithoutCascade: () => foreign(false),
      turnFlagOff: () => set(address, 'auto_delete', false),
      detachMember() {
        address.assignee_id = null
        server.public_net.ipv4 = null
      },
      deleteMachine() {
        servers.delete(server.id)
        if (address.assignee_id !== null && address.auto_delete) addresses.delete(address.id)
      },
      stop: () => set(server, 'status', 'off'),
      start: () => set(server, 'status', 'running'),
    }
  }
  return Object.assign(e, { world, box, leftovers, exists: (id) => leftovers().includes(id) })
}

export const azure = async (settings = {}) => {
  const world = await azureWorld({ marginSeconds: 120, ...settings })
  const e = await engineOn(world.provider, { ...world.config, scratchLabel: settings.scratchLabel })
  const label = (item, key, value) => {
    item.tags = { ...item.tags, [key]: value }
    return () => delete item.tags[key]
  }
  const box = async (input = {}) => {
    const lease = await e.lease(input)
    const find = (wanted) => [...world.fake.resources.values()].find(({ name }) => name === wanted)
    const vm = find(lease.cloudID)
    const foreign = (deleteOption) => {
      const managedDisk = { id: `${group}/providers/Microsoft.Compute/disks/theirs` }
      return { undo: set(vm.properties.storageProfile, 'dataDisks', [{ name: 'theirs', managedDisk, deleteOption }]) }
    }
    return {
      lease,
      machine: vm.name,
      member: `${vm.name}-osdisk`,
      location: 'eastus',
      labelMachine: (key, value) => label(vm, key, value),
      labelMember: (key, value) => label(find(`${vm.name}-osdisk`), key, value),
      attachForeign: () => foreign('Delete'),
      attachForeignWithoutCascade: () => foreign('Detach'),
      stop: () => set(vm, 'power', 'deallocated'),
      start: () => set(vm, 'power', 'running'),
    }
  }
  return Object.assign(e, { world, box, leftovers: () => world.leftovers(), exists: (id) => world.leftovers().includes(id) })
}
