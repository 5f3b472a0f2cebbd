import { removeFolder } from './remove-folder.ts'

/** Deletes what the detached commands of an SSH box that is this machine have stored. */
export const removeJobFolders = (leaseID) => {
  for (const parent of ['/tmp', '/var/tmp']) for (const ending of ['', '.first']) removeFolder(`${parent}/.leasehold-${leaseID}${ending}`)
}
