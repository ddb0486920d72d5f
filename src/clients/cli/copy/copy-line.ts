// What `--from` and `--to` name, and the mistakes that show in the command line alone.

import { nodeUrl, plainHost } from 'dmq-wire/base/node-address'
import { parseBucket } from '../../../shared/base/bucket-address.ts'
import { givenConfigFault } from '../../copy/topic-plan.ts'
import type { CopyFlags } from '../commands/copy.ts'

/** Without this, a forgotten scheme would make a folder of that name. */
const ADDRESS =
  /^\w+:\/\/|^(https?|kafka):|^([\w.-]+|\[[\da-f:.]+\]):\d+(,|$)|^(localhost|\d+(\.\d+){3}|\s*)$/i

export function isBucket(end: string): boolean {
  return /^s3:/i.test(end)
}

/** True for a folder, and for a bucket. */
export function isBackup(end: string): boolean {
  return isBucket(end) || !ADDRESS.test(end)
}

export function isRestore({ from, to }: CopyFlags): boolean {
  return isBackup(from) && to !== undefined && !isBackup(to)
}

/** Null: `from` is no list of Kafka ports. */
export function brokersIn(from: string): { readonly host: string; readonly port: number }[] | null {
  const urls = from.split(',').map(text => URL.parse(`kafka://${text.trim().replace(/^kafka:\/\//i, '')}`))
  if (!/^kafka:/i.test(from) || urls.some(url => url === null || url.port === '')) return null
  return urls.map(url => ({ host: plainHost(url!.hostname), port: Number(url!.port) }))
}

/** Null: `to` is no list of metadata nodes. */
export function nodesIn(to: string): string[] | null {
  const urls = to.split(',').map(text => nodeUrl(text.trim()))
  return urls.every(url => url !== null) ? urls : null
}

/** Returns the first mistake, or null. */
export function mistakeIn(flags: CopyFlags): string | null {
  if (new Set(flags.rename.map(([, name]) => name)).size < flags.rename.length)
    return '--rename gives two topics the same name'
  if (flags.keepWhileAtSource && flags.keep === undefined) return '--keep-while-at-source needs --keep'
  if (flags.deleteWhileAtSource && flags.keep === undefined) return '--delete-while-at-source needs --keep'
  if (flags.withDeleted && !isRestore(flags))
    return '--with-deleted is for a restore. A backup keeps what was deleted'
  const configFault = givenConfigFault(Object.fromEntries(flags.config))
  if (configFault !== null) return `--config: ${configFault}`
  return mistakeInBuckets(flags) ?? mistakeInSource(flags) ?? mistakeInTarget(flags) ?? mistakeInUsers(flags)
}

function mistakeInBuckets({ from, to = '', s3Endpoint }: CopyFlags): string | null {
  const buckets = [from, to].filter(isBucket)
  if (buckets.some(end => /^s3:\/\/[^/]*@/i.test(end)))
    return 'a bucket takes no login in its URL, since others see the command line. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY'
  const odd = buckets.find(end => parseBucket(end) === null)
  if (odd !== undefined)
    return `${odd} is not a bucket; expected s3://bucket/prefix. Another server than Amazon's is named by --s3-endpoint`
  if (s3Endpoint === undefined) return null
  if (buckets.length === 0) return '--s3-endpoint needs a bucket: s3://bucket/prefix'
  return /^https?:$/.test(URL.parse(s3Endpoint)?.protocol ?? '')
    ? null
    : `--s3-endpoint is ${s3Endpoint}; expected a URL such as https://host:9000`
}

function mistakeInUsers(flags: CopyFlags): string | null {
  const { from, to, usersFrom, withUsers } = flags
  if (withUsers && !isRestore(flags))
    return '--with-users restores the users of a backup into a cluster. A backup gets them by --users-from'
  if (usersFrom === undefined) return null
  if (isBackup(from) || to === undefined || !isBackup(to))
    return '--users-from is for the backup of a cluster. A restore takes --with-users'
  return nodesIn(usersFrom) === null || usersFrom.includes('@')
    ? `--users-from expects metadata nodes of the source as https://host:9091, several with commas`
    : null
}

function mistakeInSource({ from, follow, verify }: CopyFlags): string | null {
  if (isBackup(from)) return follow ? '--follow needs a cluster as its source' : null
  if (from.includes('@'))
    return '--from takes no login, since others see the command line. Put it into the file of --from-config'
  if (brokersIn(from) === null)
    return `--from is ${from}; expected a folder, s3://bucket/prefix, or the Kafka port of a cluster as kafka://host:9092, several with commas`
  return verify ? '--verify reads a backup: --from must be a folder or a bucket' : null
}

function mistakeInTarget({ to, keep, verify }: CopyFlags): string | null {
  if (to === undefined) return verify ? null : 'where to? Give --to, or --verify'
  if (isBackup(to)) return null
  if (to.includes('@'))
    return '--to takes no login, since others see the command line. Use dmq login, or DMQ_USER and DMQ_PASSWORD'
  if (nodesIn(to) === null)
    return `--to is ${to}; expected a folder, s3://bucket/prefix, or metadata nodes of DMQ as https://host:9091, several with commas. The way to Apache Kafka leads through a folder`
  return keep === undefined ? null : '--keep is for a folder. A cluster has its retention'
}
