/** Resolves a type and an image name to an AMI and its disks. */
import type { BlockDeviceMapping, DescribeImagesRequest, Image, InstanceTypeInfo } from '@aws-sdk/client-ec2'
import { CloudError, hasCode, wasRefused } from '../cloud/errors.ts'
import { allPages, pagesOf } from '../cloud/pages.ts'
import type { CallContext } from '../contract.ts'
import type { Ec2 } from './client.ts'
import { imageFormat } from './config.ts'
import { sharedLookup } from './lookup.ts'

/** The account that publishes Ubuntu's images in each partition. */
const canonical = (region: string): string =>
  region.startsWith('us-gov-') ? '513442679011' : region.startsWith('cn-') ? '837727238323' : '099720109477'

const queryFor = (name: string, region: string): DescribeImagesRequest => {
  if (name.startsWith('ami-')) return { ImageIds: [name] }
  const [owner = '', ...pattern] = name.startsWith('ubuntu-')
    ? [canonical(region), `ubuntu/images/hvm-ssd*/ubuntu-*-${name.slice('ubuntu-'.length)}-*-server-*`]
    : name.split('/')
  return { Owners: [owner], Filters: [{ Name: 'name', Values: [pattern.join('/')] }] }
}

export const describeType = async (ec2: Ec2, type: string, context: CallContext): Promise<InstanceTypeInfo> => {
  const answer = await ec2.send('DescribeInstanceTypes', { InstanceTypes: [type as never] }, context).catch((error: unknown) => {
    if (hasCode(error, /^InvalidInstanceType/)) return null
    throw error
  })
  if (answer?.InstanceTypes?.[0]) return answer.InstanceTypes[0]
  const advice = `List the types with "aws ec2 describe-instance-types --region ${ec2.region}"`
  throw new CloudError('capacity', 'UnknownType', `instance type ${type} does not exist in ${ec2.region}. ${advice}`)
}

const findImage = async (ec2: Ec2, type: string, name: string, context: CallContext): Promise<Image> => {
  const unknown = (why: string): CloudError => new CloudError('unsuitable', 'UnknownImage', `image ${name} ${why}`)
  if (!imageFormat[0].test(name)) throw new CloudError('refused', 'UnknownImage', `image ${name} is not valid. Use ${imageFormat[1]}`)
  const architectures: string[] = (await describeType(ec2, type, context)).ProcessorInfo?.SupportedArchitectures ?? []
  const pages = pagesOf(async (NextToken) => {
    const answer = await ec2.send('DescribeImages', { ...queryFor(name, ec2.region), NextToken }, context)
    return { items: answer.Images ?? [], next: answer.NextToken }
  })
  const images = await allPages(pages).catch((error: unknown) => {
    if (hasCode(error, /^InvalidAMIID\./)) return []
    throw error
  })
  const available = images.filter(({ State }) => State === 'available')
  if (available.length === 0) throw unknown(`was not found in ${ec2.region}. Check the name; an AMI id is valid in one region only`)
  const [newest] = available
    .filter(({ Architecture = '', RootDeviceType }) => architectures.includes(Architecture) && RootDeviceType === 'ebs')
    .toSorted((a, b) => (b.CreationDate ?? '').localeCompare(a.CreationDate ?? ''))
  if (!newest) throw unknown(`cannot run on ${type}. Choose an EBS-backed image for ${architectures.join(' or ')}`)
  return newest
}

const cacheMs = 600_000
const cache = new WeakMap<Ec2, Map<string, { image: Image; until: number }>>()

/** The newest matching image that the type can run. */
export const resolveImage = async (ec2: Ec2, type: string, name: string, context: CallContext): Promise<Image> => {
  const images = cache.get(ec2) ?? new Map<string, { image: Image; until: number }>()
  cache.set(ec2, images)
  const key = `${type} ${name}`
  const cached = images.get(key)
  if (cached && Date.now() < cached.until) return cached.image
  const lookup = sharedLookup(
    ec2,
    `image ${key}`,
    async (_, shared) => [await findImage(ec2, type, name, shared)],
    () => key,
  )
  const [image] = (await lookup(key, context)) as [Image]
  images.set(key, { image, until: Date.now() + cacheMs })
  return image
}

/** Drops an image that EC2 has rejected from the cache, under every type and name. */
export const forgetImage = (ec2: Ec2, id: string | undefined): void => {
  const images = cache.get(ec2)
  for (const [key, { image }] of images ?? []) if (image.ImageId === id) images?.delete(key)
}

/** EC2 refused a launch because its image was deregistered, disabled or unshared. */
export const isImageGone = (error: unknown): boolean => wasRefused(error) && hasCode(error, /^InvalidAMIID\.(?:NotFound|Unavailable)$/)

/** Every disk of the image is encrypted and deleted on termination, whatever the image says. The root disk is never smaller than the image. */
export const disksOf = (image: Image, diskGB: number, KmsKeyId?: string): BlockDeviceMapping[] =>
  (image.BlockDeviceMappings ?? []).flatMap(({ DeviceName, Ebs }) => {
    if (!Ebs) return []
    const root = { VolumeSize: Math.max(diskGB, Ebs.VolumeSize ?? 0), VolumeType: 'gp3' } as const
    return [
      { DeviceName, Ebs: { DeleteOnTermination: true, Encrypted: true, KmsKeyId, ...(DeviceName === image.RootDeviceName ? root : {}) } },
    ]
  })
