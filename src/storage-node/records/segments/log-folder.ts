import { join } from 'node:path'
import type { AsyncDisk } from '../../../shared/io/async-disk.ts'
import type { OpenFiles } from './open-files.ts'
import { indexPath, isOwnName } from './segment.ts'

export type FolderParts = { readonly disk: AsyncDisk; readonly files: OpenFiles; readonly folder: string }

/** Removes files of a log. Reads that are under way may go on; after them nobody opens the files. */
export async function removeFiles({ disk, files }: FolderParts, paths: readonly string[]): Promise<void> {
  for (const path of paths) await disk.remove(path)
  await files.close(paths)
}

/** Returns the paths of these segments and of their indexes. */
export function withIndexes(segments: readonly string[]): string[] {
  return segments.flatMap(path => [indexPath(path), path])
}

export function removeSegments(parts: FolderParts, paths: readonly string[]): Promise<void> {
  return removeFiles(parts, withIndexes(paths))
}

/** Returns the paths of all files that a log has put into its folder. */
export async function ownFiles({ disk, folder }: FolderParts): Promise<string[]> {
  return (await disk.list(folder)).filter(isOwnName).map(name => join(folder, name))
}

/** Removes the files of a log, and its folder, unless somebody has put other files there. */
export async function removeLogFolder(parts: FolderParts): Promise<void> {
  const { disk, folder } = parts
  await removeFiles(parts, await ownFiles(parts))
  if ((await disk.list(folder)).length === 0) await disk.removeFolder(folder)
}
