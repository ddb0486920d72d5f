// Users, roles and ACLs go into a backup, and out of it.

import { isDeepStrictEqual } from 'node:util'
import { counted } from 'dmq-wire/base/counted'
import { DmqError, ERRORS, FatalError } from 'dmq-wire/base/errors'
import { namesLoopback } from 'dmq-wire/base/loopback'
import { timeText } from 'dmq-wire/base/time-text'
import { aclKey, aclText } from 'dmq-wire/security/acl'
import { HttpClient } from '../../../shared/io/http-client.ts'
import { nodeClock } from '../../../shared/io/node-clock.ts'
import type { RestClient } from '../../../shared/protocol/rest/client/client.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { ACLS_AT_ONCE, REVOCATIONS_AT_ONCE } from '../../../shared/protocol/rest/security-schemas.ts'
import { USERS_AT_ONCE, type UserBackup } from '../../../shared/protocol/rest/user-backup-schemas.ts'
import { hostFault } from '../../../shared/security/acl-host.ts'
import { revocationKey } from '../../../shared/security/revocation.ts'
import type { Source } from '../../copy/ends.ts'
import type { BackupStore } from '../../copy/folder/backup-store.ts'
import { readUsers, refuseOtherCluster, type SavedUsers, writeUsers } from '../../copy/folder/saved-users.ts'
import { listed } from '../../copy/listed.ts'
import { Patience, type Timing } from '../../copy/patience.ts'
import { clusterClient } from '../cluster-client.ts'
import type { CopyFlags } from '../commands/copy.ts'
import { credentialsFor } from '../login/credentials.ts'
import { savedLoginFor } from '../login/login-file.ts'
import type { Ends } from './copy-ends.ts'
import { isBackup, isRestore, nodesIn } from './copy-line.ts'

/** Copies users when the records are copied. Resolves with a line for the result. */
export type UserCopy = () => Promise<string>

/** Null: no users are copied. Throws {@link FatalError} if a restore would let in whom its source did not. */
export async function userCopyOf(
  source: Source,
  { from, to }: Ends['stores'],
  flags: CopyFlags,
  tell: (note: string) => void,
): Promise<UserCopy | null> {
  if (flags.usersFrom !== undefined)
    return backupOfUsers(flags.usersFrom, to!, flags, { clock: nodeClock, timeoutMs: flags.timeout })
  if (!isRestore(flags)) return null

  const isWanted = flags.withUsers ?? (!flags.withoutUsers && flags.topic.length === 0)
  const saved = isWanted ? await readUsers(from!) : null
  if (saved === null && flags.withUsers)
    throw new FatalError(
      `${from!.locate('')} has no users: it was made without --users-from. Leave out --with-users`,
    )
  if (saved?.isEnforced || (await source.backupFacts?.())?.isSecured) await refuseOpenTarget(flags)
  return saved && restoreOfUsers(saved, flags.to!, flags, tell)
}

/** The records are saved by then, so a job that nobody has changed since an upgrade loses nothing. Throws {@link FatalError}. */
export async function assertUsersAreDecided(source: Source, flags: CopyFlags): Promise<void> {
  const isDecided = flags.usersFrom !== undefined || flags.withoutUsers || flags.topic.length > 0
  if (isDecided || !source.isCluster || !isBackup(flags.to!)) return
  const patience = new Patience({ clock: nodeClock, timeoutMs: flags.timeout })
  if ((await patience.retry(async () => source.backupFacts?.()))?.isSecured)
    throw new FatalError(
      'this backup lacks the users and ACLs of its source, so no client could log in after a restore. Give --users-from with its metadata nodes, or --without-users',
    )
}

async function refuseOpenTarget(flags: CopyFlags): Promise<void> {
  const nodes = flags.to!
  if (flags.insecure || nodesIn(nodes)!.every(url => namesLoopback(new URL(url).hostname))) return
  // Only a cluster that enforces its ACLs keeps its users from whom it lets in.
  const users = await clientOf(nodes, flags).call(routes.backUpUsers).catch(nullIfForbidden)
  if (users?.isEnforced === false)
    throw new FatalError(
      'the source of this backup required logins and enforced its ACLs, and the target does not, so others could read what is restored. Secure it first (docs/operating/securing.md), or give --insecure',
    )
}

function nullIfForbidden(error: unknown): null {
  if (error instanceof DmqError && ERRORS[error.code]?.status === 403) return null
  throw error
}

function clientOf(nodes: string, flags: CopyFlags): RestClient {
  const urls = nodesIn(nodes)!
  return clusterClient(
    urls,
    flags.timeout,
    new HttpClient(credentialsFor(flags, urls, savedLoginFor(urls)).http),
  )
}

const amountOf = ({ users, acls }: UserBackup): string =>
  `${counted(users.length, 'user')} and ${counted(acls.length, 'ACL')}`

/** Asks the source at once, so that a wrong login shows before hours of copying. */
async function backupOfUsers(
  nodes: string,
  store: BackupStore,
  flags: CopyFlags,
  timing: Timing,
): Promise<UserCopy> {
  const client = clientOf(nodes, flags)
  async function checkedUsers(): Promise<UserBackup> {
    const found = await client.call(routes.backUpUsers)
    await new Patience(timing).retry(() => refuseOtherCluster(store, found))
    return found
  }
  await checkedUsers()
  return async () => {
    const found = await checkedUsers()
    await new Patience(timing).retry(() => writeUsers(store, { ...found, savedAt: timing.clock.epoch() }))
    return `saved ${amountOf(found)}`
  }
}

/** Asks the target at once, so that nothing is restored if the users cannot be. */
async function restoreOfUsers(
  saved: SavedUsers,
  nodes: string,
  flags: CopyFlags,
  tell: (note: string) => void,
): Promise<UserCopy> {
  const client = clientOf(nodes, flags)
  const before = await client.call(routes.backUpUsers).catch(nullIfForbidden)
  if (before === null)
    throw new FatalError(
      'the backup has users and ACLs, which only an administrator restores. Log in as one, or give --without-users',
    )
  if (saved.isEnforced && !before.isEnforced)
    tell(
      'the source required logins and enforced its ACLs, and the target does not. dmq security shows its mode',
    )
  // The administrator of the new cluster may have a name that the old one had shut out.
  const own = new Set(before.users.map(({ name }) => name))
  const revocations = saved.revocations.filter(({ type, id }) => type === 'certificate' || !own.has(id))
  // Earlier releases stored rules for hosts that no client can match. They did nothing, and the target refuses them.
  const acls = saved.acls.filter(({ host }) => hostFault(host) === null)
  const unmatchable = saved.acls.filter(({ host }) => hostFault(host) !== null)
  if (unmatchable.length > 0)
    tell(
      `these ACLs are left out, because no client can match their host: ${listed(unmatchable.map(aclText))}`,
    )

  return async () => {
    // Users come last, so that none can log in before all that shuts it out is there.
    for (const add of chunksOf(revocations, REVOCATIONS_AT_ONCE))
      await client.call(routes.changeRevocations, { body: { add } })
    for (const some of chunksOf(acls, ACLS_AT_ONCE.rules))
      await client.call(routes.addAcls, { body: { acls: some } })
    for (const some of chunksOf(saved.users, USERS_AT_ONCE))
      await client.call(routes.restoreUsers, { body: { users: some } })

    const now = await client.call(routes.backUpUsers)
    const users = new Map(now.users.map(user => [user.name, user]))
    const there = new Set([...now.acls.map(aclKey), ...now.revocations.map(revocationKey)])
    const wanted = [...acls.map(aclKey), ...revocations.map(revocationKey)]
    if (saved.users.some(({ name }) => !users.has(name)) || wanted.some(key => !there.has(key)))
      throw new FatalError(
        'users, ACLs or revocations were removed at the target during the restore. Run this again',
      )
    const kept = saved.users
      .filter(user => !isDeepStrictEqual(user, users.get(user.name)))
      .map(({ name }) => name)
    if (kept.length > 0)
      tell(`the target had these users already, and they keep their secrets and roles: ${listed(kept)}`)
    return `restored ${amountOf({ ...saved, acls, users: saved.users.filter(({ name }) => !kept.includes(name)) })}, as of ${timeText(saved.savedAt)}`
  }
}

function* chunksOf<T>(all: readonly T[], size: number): Generator<readonly T[]> {
  for (let at = 0; at < all.length; at += size) yield all.slice(at, at + size)
}
