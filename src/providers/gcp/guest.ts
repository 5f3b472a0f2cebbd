/** The scripts of a machine. The metadata server has no labels, so the guard reads them from the Compute API with the machine's own token. */
import { CloudError } from '../cloud/errors.ts'
import { guestTag } from '../cloud/guest-tags.ts'
import type { Guest } from '../cloud/user-data.ts'
import type { CallContext } from '../contract.ts'
import type { Gcp } from './client.ts'

/** The metadata key of a fleet's granted SSH key. */
export const keyAttribute = 'leasehold-key'
const statusAttribute = 'leasehold/guard'

/**
 * By default Google's guest agent replaces the host keys at first boot, after cloud-init has installed the pinned one. The file that it
 * loads last wins, and which of these two that is depends on its version.
 */
const keepHostKeys = '\n[InstanceSetup]\nset_host_keys = false\n'
const append = { '/etc/default/instance_configs.cfg': keepHostKeys, '/etc/default/instance_configs.cfg.template': keepHostKeys }

/** The metadata key that makes the guard spare an instance whose deletion would also delete a foreign disk. */
export const sparesAttribute = 'leasehold-spares-disks'

/** Prints `keep=true` for such an instance. */
const spareForeignDisks = (name: string): string => `
spares = any(item["key"] == "${sparesAttribute}" for item in instance.get("metadata", {}).get("items", []))
deleted = [disk["source"] for disk in instance.get("disks", []) if disk.get("autoDelete") and "source" in disk]
if spares and any(not source.endswith("/${name}-boot") for source in deleted): print("keep=true")`

/** The scripts parse JSON with Python, which every image with cloud-init has. */
export const guestOf = ({ config, root }: Gcp, zone: string, name: string, isDirect: boolean): Guest => {
  const metadata = `fetch() { curl -q -fsS --noproxy '*' --max-time 15 "$@"; }
metadata() { path=$1; shift; fetch -H 'Metadata-Flavor: Google' "$@" "${config.metadataUrl.replace(/\/$/, '')}/computeMetadata/v1/instance/$path"; }
`
  if (!isDirect) {
    const readTags = `${metadata}key=$(metadata attributes/${keyAttribute})\nprintf '${guestTag.key}00=%s\\n' "$key"\n`
    return { user: config.user, hasOwnBackstop: true, append, readTags, selfDelete: '' }
  }
  // printf is a shell builtin, so the token is in no process's arguments.
  const api = `${metadata}id=$(metadata id)
case $id in '' | *[!0-9]*) exit 1 ;; esac
token=$(metadata service-accounts/default/token | python3 -I -c 'import json, sys; print(json.load(sys.stdin)["access_token"])')
api() { printf 'Authorization: Bearer %s\\n' "$token" | fetch -H @- "$@" "${config.guestEndpoint.replace(/\/$/, '')}/compute/v1/${root}/zones/${zone}/instances/$id"; }
`
  return {
    user: config.user,
    hasOwnBackstop: true,
    append,
    // A copy inherits this script. Its id is not found in this zone, or has another name.
    readTags: `${api}api | python3 -I -c 'import json, sys
instance = json.load(sys.stdin)
if instance["name"] != "${name}": sys.exit("this machine is a copy of ${name}")
for label in instance.get("labels", {}).items(): print("%s=%s" % label)${spareForeignDisks(name)}'
`,
    selfDelete: `${api}api -X DELETE -o /dev/null\n`,
    report: `${metadata}metadata guest-attributes/${statusAttribute} -X PUT --data-raw "$1" -o /dev/null\n`,
  }
}

/** What the guard last reported against itself. Null if it is armed, has not run yet, or guest attributes are disabled. */
export const guardProblem = async (gcp: Gcp, instance: string, context: CallContext): Promise<string | null> => {
  const query = { variableKey: statusAttribute }
  const request = { permission: 'compute.instances.getGuestAttributes', path: `${instance}/getGuestAttributes`, query }
  const { variableValue = '' } = await gcp.send<{ variableValue?: string }>(request, context).catch((error: unknown) => {
    if (error instanceof CloudError && (error.failure === 'refused' || error.failure === 'denied')) return { variableValue: '' }
    throw error
  })
  // Printable ASCII only: any process on the machine can write it, and it reaches a terminal.
  const why = /^unarmed:? ([ -~]{1,200})$/.exec(variableValue)?.[1]
  return why === undefined ? null : `${why}; check that its service account has compute.instances.get and compute.instances.delete`
}
