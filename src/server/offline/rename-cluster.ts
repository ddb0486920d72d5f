import { apply } from '../../shared/metadata/metadata.ts'
import { CopyFile } from '../../storage-node/node/copy/copy-file.ts'
import { forgetBrokers } from './forget-brokers.ts'
import type { OfflineSite } from './recover.ts'

/**
 * Makes a storage node a member of a clone. The node replaces this metadata when it finds its controller, whose recovery epoch is later.
 */
export async function renameCluster({ disk, folder, time }: OfflineSite, clusterId: string): Promise<void> {
  const file = new CopyFile(disk, folder, async () => {})
  const found = await file.load()
  if (found === null) return
  const { head, image } = found
  for (const command of forgetBrokers(image, time)) apply(image, command, image.version + 1)
  await file.save({ ...head, clusterId, version: image.version, stateHash: image.stateHash }, image)
}
