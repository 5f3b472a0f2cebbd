/** A computer whose repository `a` is a git checkout that syncs to its work tree's box. */
import { join } from 'node:path'
import { sh } from '../cli/boxes/checkout.ts'
import { makeBusybox } from '../library/world.ts'
import { scratchFolder } from '../support/git.ts'
import { readEngine } from '../support/services/docker-command.ts'
import { dockerEngine } from '../support/services/docker-suite.ts'
import { openComputer } from './world.ts'

/** The tests of one Engine share the image, which ends with that Engine. */
export const openWorkTree = async (mode) => {
  const { host } = await dockerEngine()
  const image = `leasehold-work-tree:${process.pid}`
  const images = await readEngine(host, '/images/json')
  if (!images.some(({ RepoTags }) => RepoTags?.some((tag) => tag.endsWith(image)))) {
    const scratch = scratchFolder()
    makeBusybox(scratch.folder, host, image)
    scratch.remove()
  }
  const computer = await openComputer(mode, { host, image })
  const home = (script) => sh(join(computer.root, 'a'), script)
  home(`git init -q -b main; echo sent > code; printf 'sync: true\\nreuse: true\\n' > .leasehold.yml; git add .; git commit -qm one`)
  return { ...computer, home, unsaved: () => computer.claims.ids().flatMap((id) => computer.claims.unsavedResults(id)) }
}
