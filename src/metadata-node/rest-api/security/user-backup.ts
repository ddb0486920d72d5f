import { isDeepStrictEqual } from 'node:util'
import { withList } from 'dmq-wire/base/json-text'
import { onCluster } from 'dmq-wire/security/acl'
import { type Caller, isAnonymous } from 'dmq-wire/security/caller'
import { inParallel } from '../../../shared/base/in-parallel.ts'
import { Answer, TextParts } from '../../../shared/http/answer.ts'
import type { ChangeUserCommand } from '../../../shared/metadata/commands/change-user.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { SavedUser } from '../../../shared/protocol/rest/user-backup-schemas.ts'
import { refusal, requirePrivate } from '../../../shared/rest/rights/judge.ts'
import type { User } from '../../../shared/security/user.ts'
import type { Write } from '../../controller/proposer.ts'
import { awaitFreshness, type Context, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

/** More commands at once would hold up the controller's heartbeats. */
const USERS_A_TURN = 100

/** Verifiers are kept from unauthenticated clients in every mode, also while rights are not enforced. */
function requireAdministrator({ security }: Context, caller: Caller): void {
  requirePrivate(caller)
  const need = onCluster('ADMINISTER')
  if (isAnonymous(caller) || !security.accessOf(caller).holds(need)) throw refusal(caller, need)
}

function savedFormOf({ name, roles, credentials, previous, allows }: User): SavedUser {
  return {
    name,
    roles: [...roles],
    credentials,
    ...(previous && { previous: previous.credentials }),
    ...(allows && { allows: [...allows] }),
  }
}

/** A user in a rotation takes two commands. If only the first has got through, the next try sends the second. */
async function restore(
  { controller, metadata }: Context,
  write: Write,
  { name, roles, credentials, previous, allows }: SavedUser,
): Promise<void> {
  const submit = (wish: Pick<ChangeUserCommand, 'action'> & Partial<ChangeUserCommand>): Promise<unknown> =>
    controller.duties.proposer.submit(write, () => ({ ...wish, type: 'ChangeUserCommand', name }))
  const known = (): User | undefined => metadata.image.security.users.get(name)
  if (known() === undefined)
    await submit({
      action: 'create',
      addRoles: roles,
      credentials: previous ?? credentials,
      ...(allows && { allows }),
    })
  if (previous !== undefined && isDeepStrictEqual(known()?.credentials, previous))
    await submit({
      action: 'change',
      rotation: 'begin',
      credentials: { 'SCRAM-SHA-256': null, 'SCRAM-SHA-512': null, scrypt: null, ...credentials },
    })
}

export const handleBackUpUsers = metadataEndpoint(routes.backUpUsers, async (context, { caller }) => {
  requireAdministrator(context, caller)
  await awaitFreshness(context, { consistency: 'linearizable' })
  const { mode, users, acls, revocations } = context.metadata.image.security
  const head = {
    clusterId: context.consensus.status().clusterId,
    isEnforced: mode.login === 'required' && mode.rights === 'enforced',
    acls: [...acls.all()],
    revocations: [...revocations.values()],
  }
  // A copy of the list, since users may change while the answer is sent.
  const texts = [...users.values()].values().map(user => [JSON.stringify(savedFormOf(user))])
  return new TextParts(withList(head, 'users', texts))
})

export const handleRestoreUsers = metadataEndpoint(routes.restoreUsers, async (context, call) => {
  requireAdministrator(context, call.caller)
  await awaitFreshness(context, { consistency: 'linearizable' })
  // One key of idempotency cannot stand for many commands, and the request may be repeated as it is.
  const write = writeOf(context, { ...call, headers: {} })
  await inParallel(call.body.users, USERS_A_TURN, user => restore(context, write, user))
  return new Answer(204)
})
