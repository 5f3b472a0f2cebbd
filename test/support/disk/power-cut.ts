/** The part of a folder that survives a power cut: each file's content and each folder's names, as of their last flush. */
import { lstatSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Null stands for a folder. Parents come first. */
export type Image = Map<string, Buffer | null>

/** Inodes are reused, so the birth time is part of the identity. */
const identityOf = (path: string): string => {
  const { ino, birthtimeNs } = statSync(path, { bigint: true })
  return `${ino} ${birthtimeNs}`
}

const entriesOf = (folder: string) =>
  readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile() || entry.isDirectory())
    .flatMap((entry) => {
      try {
        return [{ name: entry.name, isFolder: entry.isDirectory(), id: identityOf(join(folder, entry.name)) }]
      } catch (error) {
        // Another thread of the program has just removed it.
        if (error.code === 'ENOENT') return []
        throw error
      }
    })

/** Everything that the folder has now counts as flushed. */
export const trackDisk = (root: string) => {
  const [files, folders] = [new Map(), new Map()]
  const flush = (path: string): void => {
    if (statSync(path).isDirectory()) folders.set(identityOf(path), entriesOf(path))
    else files.set(identityOf(path), readFileSync(path))
  }
  for (const name of ['.', ...readdirSync(root, { recursive: true, encoding: 'utf8' })]) flush(join(root, name))
  const collect = (image: Image, path: string, folderId: string): Image => {
    for (const { name, isFolder, id } of folders.get(folderId) ?? []) {
      image.set(join(path, name), isFolder ? null : (files.get(id) ?? Buffer.alloc(0)))
      if (isFolder) collect(image, join(path, name), id)
    }
    return image
  }
  return { flush, image: (): Image => collect(new Map(), '', identityOf(root)) }
}

/** Writes over the files in place, because a database under a new inode counts as a copy. */
export const restoreImage = (root: string, image: Image): void => {
  for (const name of readdirSync(root, { recursive: true, encoding: 'utf8' }))
    if (!image.has(name) && lstatSync(join(root, name), { throwIfNoEntry: false })) rmSync(join(root, name), { recursive: true })
  for (const [name, content] of image)
    if (content === null) mkdirSync(join(root, name), { recursive: true })
    else writeFileSync(join(root, name), content)
}
