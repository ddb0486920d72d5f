import { ClusterTarget } from '../clients/copy/cluster-target.ts'
import { Copy } from '../clients/copy/copy.ts'
import { DirectoryStore } from '../clients/copy/folder/directory-store.ts'
import { FolderSource } from '../clients/copy/folder/folder-source.ts'
import { assertNone, runCopy } from '../clients/copy/run.ts'
import { HttpClient } from '../shared/io/http-client.ts'
import { nodeAsyncDisk } from '../shared/io/node-async-disk.ts'
import { nodeClock } from '../shared/io/node-clock.ts'
import { PATIENCE_MS } from './until.ts'

/** Restores a backup into a cluster that is still open. Its records stay, however old the backup is. */
export async function restore(folder: string, urls: readonly string[]): Promise<void> {
  const source = await FolderSource.open(new DirectoryStore(nodeAsyncDisk, folder, nodeClock))
  const target = new ClusterTarget(urls, new HttpClient(), PATIENCE_MS)
  const config = { 'retention.ms': '-1', 'retention.bytes': '-1' }
  const copy = new Copy(source, target, {
    topics: [],
    groups: [],
    renamed: new Map(),
    config,
    timeoutMs: PATIENCE_MS,
    clock: nodeClock,
    tell: () => {},
  })
  try {
    assertNone(await runCopy(copy, { kind: 'finish' }))
  } finally {
    await target.close()
  }
}
