import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { resolve } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { withHome } from 'dmq-wire/io/text-file'
import { parseBucket } from '../../../shared/base/bucket-address.ts'
import { dialForeign } from '../../../shared/io/foreign-socket.ts'
import { HttpClient } from '../../../shared/io/http-client.ts'
import { LockFile } from '../../../shared/io/lock-file.ts'
import { nodeAsyncDisk } from '../../../shared/io/node-async-disk.ts'
import { nodeClock } from '../../../shared/io/node-clock.ts'
import { nodeDisk } from '../../../shared/io/node-disk.ts'
import { temporaryFile } from '../../../shared/io/temporary-file.ts'
import { BucketStore } from '../../copy/bucket/bucket-store.ts'
import { ClusterTarget } from '../../copy/cluster-target.ts'
import type { Source, Target } from '../../copy/ends.ts'
import type { BackupStore } from '../../copy/folder/backup-store.ts'
import { DirectoryStore } from '../../copy/folder/directory-store.ts'
import { FolderSource } from '../../copy/folder/folder-source.ts'
import { FolderTarget } from '../../copy/folder/folder-target.ts'
import { KafkaClient } from '../../copy/kafka/client.ts'
import { KafkaSource } from '../../copy/kafka/kafka-source.ts'
import { NO_LOGIN, readLoginSettings } from '../../copy/kafka/login-settings.ts'
import { Patience } from '../../copy/patience.ts'
import type { CopyFlags } from '../commands/copy.ts'
import { credentialsFor } from '../login/credentials.ts'
import { savedLoginFor } from '../login/login-file.ts'
import { brokersIn, isBackup, isBucket, nodesIn } from './copy-line.ts'

/**
 * A run that was killed keeps the next one out of its bucket for this long. A third of it lies between two writes of the lock: each is a
 * version in a versioned bucket, of which MinIO takes 10,000, and a run of 0.4 waits only 15 s for one.
 */
export const LEASE_MS = 36_000
/** A short --timeout means few tries, and not that a response must come at once. */
const REQUEST_MS_MIN = 5_000

type Tell = (note: string) => void

/** Opens the ends that a command line names, and closes all of them. */
export class Ends {
  /** The backups among them. */
  readonly stores: { from?: BackupStore; to?: BackupStore } = {}
  readonly #flags: CopyFlags
  readonly #tell: Tell
  readonly #closings: (() => unknown)[] = []

  constructor(flags: CopyFlags, tell: Tell) {
    this.#flags = flags
    this.#tell = tell
  }

  async backup(): Promise<FolderSource> {
    const store = await this.#storeAt(this.#flags.from)
    this.stores.from = store
    return this.#retry(() => FolderSource.open(store))
  }

  async source(): Promise<Source> {
    const { from, fromConfig, timeout } = this.#flags
    if (isBackup(from)) return this.backup()
    const login =
      fromConfig === undefined ? NO_LOGIN : readLoginSettings(fromConfig, process.env.DMQ_SOURCE_PASSWORD)
    const source = new KafkaSource(
      new KafkaClient(brokersIn(from)!, { dial: dialForeign, clock: nodeClock, login, timeoutMs: timeout }),
    )
    this.#closings.push(() => source.close())
    return source
  }

  async target(to: string): Promise<Target> {
    const target = isBackup(to) ? await this.#backupTarget(to) : this.#clusterTarget(to)
    this.#closings.push(() => target.close())
    return target
  }

  #clusterTarget(to: string): Target {
    const urls = nodesIn(to)!
    const { http } = credentialsFor(this.#flags, urls, savedLoginFor(urls))
    return new ClusterTarget(urls, new HttpClient(http), this.#flags.timeout)
  }

  async #backupTarget(to: string): Promise<Target> {
    const { keep, deleteWhileAtSource, dryRun } = this.#flags
    const store = await this.#storeAt(to)
    this.stores.to = store
    const open = (tell: Tell): Promise<Target> =>
      this.#retry(() =>
        FolderTarget.open(store, {
          now: Date.now,
          tell,
          keepMs: keep,
          deletesWhileAtSource: deleteWhileAtSource,
          isDryRun: dryRun,
          // A bucket gets a new file for each partition and round.
          inlineFilesMax: isBucket(to) ? 0 : undefined,
        }),
      )
    if (dryRun) return open(this.#tell)
    // A place that has something else gets no lock either.
    await open(() => {})
    if (store instanceof BucketStore) await this.#retry(() => store.lock())
    else {
      const lock = LockFile.acquire(nodeDisk, store.locate(''))
      this.#closings.push(() => lock.release())
    }
    return open(this.#tell)
  }

  async #storeAt(end: string): Promise<BackupStore> {
    if (!isBucket(end)) return new DirectoryStore(nodeAsyncDisk, resolve(withHome(end)), nodeClock)
    const { S3Bucket } = await import('../../../shared/io/s3-bucket.ts')
    // The library leaves much garbage for each object, and by default the heap grows to four times what is alive.
    setFlagsFromString('--heap-growing-percent=40')
    const { s3Endpoint: endpoint, timeout } = this.#flags
    const timeoutMs = Math.max(timeout, REQUEST_MS_MIN)
    const store = new BucketStore(new S3Bucket({ ...parseBucket(end)!, endpoint, timeoutMs }), {
      clock: nodeClock,
      owner: `process ${process.pid} on ${hostname()}, run ${randomUUID().slice(0, 8)}`,
      leaseMs: LEASE_MS,
      timeoutMs: timeout,
      tell: this.#tell,
      temporaryFile,
    })
    this.#closings.push(() => store.close())
    return store
  }

  #retry<T>(work: () => Promise<T>): Promise<T> {
    return new Patience({ clock: nodeClock, timeoutMs: this.#flags.timeout }).retry(work)
  }

  async close(): Promise<void> {
    for (const close of this.#closings.splice(0).reverse()) await close()
  }
}
