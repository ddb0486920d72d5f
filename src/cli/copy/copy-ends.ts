import { resolve } from 'node:path'
import { FatalError } from '../../base/errors.ts'
import { plainHost } from '../../base/node-address.ts'
import { LockFile } from '../../io/lock-file.ts'
import { nodeAsyncDisk } from '../../io/node-async-disk.ts'
import { nodeDisk } from '../../io/node-disk.ts'
import { withHome } from '../../io/text-file.ts'
import { ClusterTarget } from '../../transfer/cluster-target.ts'
import type { Source, Target } from '../../transfer/ends.ts'
import { FolderSource } from '../../transfer/folder/folder-source.ts'
import { FolderTarget } from '../../transfer/folder/folder-target.ts'
import { KafkaClient } from '../../transfer/kafka/client.ts'
import { KafkaSource } from '../../transfer/kafka/kafka-source.ts'
import { NO_LOGIN, readLoginSettings } from '../../transfer/kafka/login-settings.ts'
import type { CopyFlags } from '../commands/copy.ts'
import { credentialsFor } from '../login/credentials.ts'
import { savedLoginFor } from '../login/login-file.ts'
import { nodeUrl } from '../session.ts'

/** Without this, a forgotten scheme would make a folder of that name. */
const ADDRESS =
  /^\w+:\/\/|^(https?|kafka):|^([\w.-]+|\[[\da-f:.]+\]):\d+(,|$)|^(localhost|\d+(\.\d+){3}|\s*)$/i

/** These functions throw {@link FatalError}. */
export async function sourceOf({ from, fromConfig, timeout }: CopyFlags): Promise<Source> {
  if (!ADDRESS.test(from)) return FolderSource.open(nodeAsyncDisk, resolve(withHome(from)))
  if (from.includes('@'))
    throw new FatalError(
      '--from takes no login, since others see the command line. Put it into the file of --from-config',
    )
  const addresses = from
    .split(',')
    .map(text => URL.parse(`kafka://${text.trim().replace(/^kafka:\/\//i, '')}`))
  if (!/^kafka:/i.test(from) || addresses.some(url => url === null || url.port === ''))
    throw new FatalError(
      `--from is ${from}; expected a folder, or the Kafka port of a cluster as kafka://host:9092, several with commas`,
    )
  const login =
    fromConfig === undefined ? NO_LOGIN : readLoginSettings(fromConfig, process.env.DMQ_SOURCE_PASSWORD)
  return new KafkaSource(
    new KafkaClient(
      addresses.map(url => ({ host: plainHost(url!.hostname), port: Number(url!.port) })),
      login,
      timeout,
    ),
  )
}

/** `lock`: to be released at the end. */
export async function targetOf(
  to: string,
  flags: CopyFlags,
): Promise<{ readonly target: Target; readonly lock: LockFile | null }> {
  if (!ADDRESS.test(to)) {
    const folder = resolve(withHome(to))
    const open = () => FolderTarget.open(nodeAsyncDisk, folder, { now: Date.now, keepMs: flags.keep })
    // A folder that has something else gets no lock either.
    const target = await open()
    if (flags.dryRun) return { target, lock: null }
    const lock = LockFile.acquire(nodeDisk, folder)
    return { target: await open(), lock }
  }
  if (to.includes('@'))
    throw new FatalError(
      '--to takes no login, since others see the command line. Use dmq login, or DMQ_USER and DMQ_PASSWORD',
    )
  const urls = to.split(',').map(text => nodeUrl(text.trim()))
  if (urls.includes(null))
    throw new FatalError(
      `--to is ${to}; expected a folder, or metadata nodes of DMQ as https://host:9091, several with commas. The way to Apache Kafka leads through a folder`,
    )
  if (flags.keep !== undefined) throw new FatalError('--keep is for a folder. A cluster has its retention')
  const { http } = credentialsFor(flags, urls as string[], savedLoginFor(urls as string[]))
  return { target: new ClusterTarget(urls as string[], http, flags.timeout), lock: null }
}
