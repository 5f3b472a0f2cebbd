/** A long job of a `runnerAt`, which keeps the file `results` open between its two rows. */
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { until } from '../../support/until.ts'

/** @param kind `detached` or `download` */
export const startJob = async (runner, { root, there }, kind, options = {}) => {
  const folder = mkdtempSync(join(root, 'job-'))
  const firstRow = `${basename(folder)}\n`
  const script = `exec 7> results; echo ${basename(folder)} >&7; touch ${folder}/begun
    while [ -d ${folder} ] && [ ! -e ${folder}/go ]; do sleep 0.05; done; echo last >&7`
  const download = { paths: ['results'], to: folder, isNewFolder: true }
  const running = kind === 'detached' ? runner.detach(script, options) : runner.run(script, { download, ...options })
  let hasFailed = false
  running.catch(() => {
    hasFailed = true
  })
  await until(() => hasFailed || existsSync(join(folder, 'begun')), 'the job begins')
  if (hasFailed || kind === 'detached') await running
  /** @returns what its user would get */
  const finish = async () => {
    writeFileSync(join(folder, 'go'), '')
    const { said, read } = await running
    const wasWarned = read ? (await read(60)).filesReplaced : said.includes('may not be that of your code')
    return { rows: readFileSync(join(read ? there : folder, 'results'), 'utf8'), wasWarned }
  }
  return { firstRow, rows: `${firstRow}last\n`, finish }
}
