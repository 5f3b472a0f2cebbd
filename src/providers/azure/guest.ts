/** How a VM reads its own tags from the instance metadata service, and how it stops itself. It never deletes a member of its group. */
import type { Guest } from '../cloud/user-data.ts'
import { apiVersionOf } from './client.ts'
import type { AzureConfig } from './config.ts'
import { members } from './resources.ts'

/** The text form of the tags cannot escape its separators, so the JSON form is parsed. cloud-init itself needs Python. */
const python = (code: string): string => `printf '%s' "$answer" | python3 -c 'import json, sys\n${code}'`

export const guestOf = ({ user, metadataUrl, endpoint, backstopIdentity }: AzureConfig): Guest => {
  const imds = `imds() { curl -fsS --noproxy '*' --max-time 5 -H Metadata:true "${metadataUrl.replace(/\/$/, '')}/metadata/$1"; }\n`
  const id = `imds 'instance/compute/resourceId?api-version=2021-02-01&format=text'`
  // The token is passed on standard input, where other processes cannot read it.
  const deallocate = `${imds}id=$(${id}) &&
  answer=$(imds 'identity/oauth2/token?api-version=2018-02-01&resource=${endpoint}/&msi_res_id=${backstopIdentity}') &&
  ${python('print("Authorization: Bearer " + json.load(sys.stdin)["access_token"])')} |
  curl -fsS --max-time 20 --retry 2 -H @- -d '' -o /dev/null "${endpoint}$id/deallocate?api-version=${apiVersionOf(members.vm.type)}" && exit
`
  return {
    user,
    readId: `${imds}id=$(${id})\nprintf '%s\\n' "$id" | tr A-Z a-z\n`,
    // Only the first line of a value is printed, so that no value can pose as another tag.
    readTags: `${imds}answer=$(imds 'instance/compute/tagsList?api-version=2021-02-01')
${python('for tag in json.load(sys.stdin): print((tag["name"].lower() + "=" + tag["value"]).split("\\n")[0])')}
`,
    selfDelete: `${backstopIdentity === null ? '' : deallocate}systemctl poweroff\n`,
  }
}
