/** How an instance reads its own tags through IMDSv2, and how it ends itself. */
import type { Guest } from '../cloud/user-data.ts'
import type { AwsConfig } from './config.ts'

export const guestOf = ({ user, metadataUrl }: AwsConfig): Guest => {
  const session = `imds() { path=$1; shift; curl -fsS --noproxy '*' --max-time 5 "$@" "${metadataUrl.replace(/\/$/, '')}/latest/$path"; }
token=$(imds api/token -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 60')
get() { imds "meta-data/$1" -H "X-aws-ec2-metadata-token: $token"; }
`
  return {
    user,
    readId: `${session}get instance-id\n`,
    // Only the first line of a value is printed, so that no value can pose as another tag.
    readTags: `${session}keys=$(get tags/instance)
set -f
for key in $keys; do
  value=$(get "tags/instance/$key")
  printf '%s=%s\\n' "$key" "$value" | head -n 1
done
`,
    // The instance is launched with the shutdown behaviour "terminate".
    selfDelete: 'systemctl poweroff\n',
  }
}
