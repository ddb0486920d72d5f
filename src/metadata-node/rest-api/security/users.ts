import { commandLine } from 'dmq-wire/base/command-line'
import { DmqError } from 'dmq-wire/base/errors'
import { nameIn } from 'dmq-wire/rest/named-path'
import { ROLE, USER } from 'dmq-wire/security/caller'
import type { Static } from 'typebox'
import { Answer } from '../../../shared/http/answer.ts'
import type { ChangeUserCommand } from '../../../shared/metadata/commands/change-user.ts'
import { unknownUser } from '../../../shared/metadata/commands/change-user.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { ScramBody, UserList, UserView } from '../../../shared/protocol/rest/security-schemas.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { requirePrivate } from '../../../shared/rest/rights/judge.ts'
import { principalWarnings, roleWarnings } from '../../../shared/security/acl-principals.ts'
import { administersBy, verdictText } from '../../../shared/security/authorizer.ts'
import { credentialsOf, newSecret } from '../../../shared/security/passwords.ts'
import { BUILT_IN_ROLES } from '../../../shared/security/roles.ts'
import { isMadeByDmq } from '../../../shared/security/scram.ts'
import { SCRAM_MECHANISMS, type ScramMechanism, type User } from '../../../shared/security/user.ts'
import type { Outcome } from '../../controller/proposer.ts'
import type { Context } from '../context.ts'
import { awaitFreshness, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'
import { assertHostsCanMatch } from './acl-hosts.ts'

export const handleListUsers = metadataEndpoint(routes.listUsers, async (context, { query }) => {
  await awaitFreshness(context, query)
  const { version, security } = context.metadata.image
  return { version, users: [...security.users.keys()].sort().map(name => rowOf(context, name)) }
})

export const handleDescribeUser = metadataEndpoint(routes.describeUser, (context, { params, query }) =>
  viewOf(context, nameIn(params.user, query)),
)

export const handleCreateUser = metadataEndpoint(routes.createUser, async (context, call) => {
  const { name, roles = [], acls = [], password, secret = password === undefined } = call.body
  const wish = { name, action: 'create', addRoles: roles, addAcls: acls } as const
  return new Answer(201, await change(context, call, wish, { ...call.body, secret }))
})

export const handleChangeUser = metadataEndpoint(routes.changeUser, (context, call) => {
  const { addRoles = [], removeRoles = [], rotation, allows, password, secret = false } = call.body
  if (rotation !== undefined && (rotation === 'begin') !== (password !== undefined || secret))
    throw new DmqError(
      'INVALID_REQUEST',
      'a rotation begins with a new password or secret, and ends without one',
    )
  const name = nameIn(call.params.user, call.query)
  return change(
    context,
    call,
    {
      name,
      action: 'change',
      addRoles,
      removeRoles,
      ...(rotation && { rotation }),
      ...(allows && { allows }),
    },
    call.body,
  )
})

export const handleDeleteUser = metadataEndpoint(routes.deleteUser, async (context, call) => {
  await submit(context, call, { name: nameIn(call.params.user, call.query), action: 'delete' })
  return new Answer(204)
})

export const handleChangeScram = metadataEndpoint(routes.changeScram, async (context, call) => {
  const { name } = call.body
  const { security, metadata } = context
  const by = call.caller.via === undefined ? null : administersBy(security.table, name)
  if (by !== null) {
    const cause = `${name} may administer the cluster (${verdictText({ isAllowed: true, by })}), so a storage node may not change its credentials. Use dmq user password`
    security.audit.turnedAway(call.caller, cause)
    throw new DmqError('CLUSTER_AUTHORIZATION_FAILED', cause)
  }
  await awaitFreshness(context, { consistency: 'linearizable' })
  const credentials = kafkasChange(metadata.image.security.users.get(name), call.body.credentials)
  await submit(
    context,
    { ...call, rawBody: name },
    { name, action: 'upsert', ...(credentials && { credentials }) },
  )
  return new Answer(204)
})

export const handleListRoles = metadataEndpoint(routes.listRoles, async (context, { query }) => {
  await awaitFreshness(context, query)
  const { version, security } = context.metadata.image
  const acls = Map.groupBy(
    security.acls.all().filter(({ principal }) => principal.startsWith(ROLE)),
    ({ principal }) => principal.slice(ROLE.length),
  )
  const members = Map.groupBy(
    security.users.values().flatMap(({ name, roles }) => roles.map(role => ({ role, name }))),
    ({ role }) => role,
  )
  const roles = [...new Set([...BUILT_IN_ROLES.keys(), ...[...acls.keys(), ...members.keys()].sort()])].map(
    name => ({
      name,
      builtIn: BUILT_IN_ROLES.get(name)?.purpose ?? null,
      members: (members.get(name) ?? []).map(member => member.name).sort(),
      acls: acls.get(name) ?? [],
    }),
  )
  return { version, roles }
})

/**
 * Returns the change that Kafka's API asks for. A new password ends the one that DMQ has set, in all its forms. Null: these are the
 * credentials that the user has, as operators send them again and again, so its connections stay.
 */
function kafkasChange(
  user: User | undefined,
  given: Static<typeof ScramBody>['credentials'],
): NonNullable<Wish['credentials']> | null {
  const known = user?.credentials ?? {}
  const named = SCRAM_MECHANISMS.filter(mechanism => given[mechanism] !== undefined)
  const isSame = (mechanism: ScramMechanism): boolean =>
    given[mechanism]?.verifier === known[mechanism]?.verifier &&
    given[mechanism]?.iterations === known[mechanism]?.iterations
  if (named.every(isSame)) return null
  const wanted = named.map(mechanism => [
    mechanism,
    given[mechanism] && { ...given[mechanism], source: 'kafka' },
  ])
  const ofDmq = SCRAM_MECHANISMS.filter(
    mechanism => known[mechanism] !== undefined && isMadeByDmq(known[mechanism]),
  )
  const ended = named.some(mechanism => given[mechanism] !== null) ? ['scrypt', ...ofDmq] : []
  return Object.fromEntries([...ended.map(kind => [kind, null]), ...wanted])
}

type Wish = Omit<ChangeUserCommand, 'type' | 'time'>
type Writing = Call<unknown, { timeoutMs?: number }>
type NewPassword = { readonly password?: string; readonly scram?: boolean; readonly secret?: boolean }

async function change(
  context: Context,
  call: Writing,
  wish: Wish,
  { password, scram = false, secret: makesSecret = false }: NewPassword,
): Promise<UserView> {
  if (password !== undefined && makesSecret)
    throw new DmqError('INVALID_REQUEST', 'password and secret are both given; a user has one of the two')
  assertHostsCanMatch(context.metadata.image, wish.addAcls ?? [])
  const others = (wish.addAcls ?? [])
    .map(({ principal }) => principal)
    .filter(principal => principal !== `${USER}${wish.name}`)
  const warnings = principalWarnings(context.metadata.image.security, others)
  const secret = makesSecret ? newSecret() : undefined
  const chosen = password ?? secret
  if (chosen !== undefined) requirePrivate(call.caller)
  const none = { 'SCRAM-SHA-256': null, 'SCRAM-SHA-512': null, scrypt: null }
  const beside =
    wish.rotation === 'begin' ? context.metadata.image.security.users.get(wish.name)?.credentials : undefined
  const how = { forScram: scram || makesSecret, isChosen: !makesSecret, beside }
  const credentials =
    chosen === undefined ? {} : { credentials: { ...none, ...(await credentialsOf(chosen, how)) } }

  // The key of a repeatable request keeps a plain hash of the body.
  const { replayed } = await submit(
    context,
    { ...call, rawBody: JSON.stringify(wish) },
    { ...wish, ...credentials },
  )
  warnings.push(...roleWarnings(context.metadata.image.security, wish.addRoles ?? []))
  return {
    ...viewOf(context, wish.name),
    ...(warnings.length === 0 ? {} : { warnings }),
    ...(secret === undefined || replayed !== undefined ? {} : { secret }),
  }
}

function submit(context: Context, call: Writing, wish: Wish): Promise<Outcome> {
  return context.controller.duties.proposer.submit(writeOf(context, call), () => {
    if (wish.action === 'create' || wish.action === 'upsert') refuseDeletedName(context, wish.name)
    return { type: 'ChangeUserCommand', ...wish }
  })
}

/** A certificate or an issuer's token has only a name. So those of the deleted user would log in as the new one. */
function refuseDeletedName({ metadata }: Context, id: string): void {
  if (metadata.image.security.revocationOf({ type: 'deletedUser', id })?.type !== 'deletedUser') return
  throw new DmqError(
    'INVALID_REQUEST',
    `a user ${id} has been deleted, and its certificates would log in as the new one. Choose another name. Or revoke them with dmq security revoke, if it had any, and run first: ${commandLine('user enable', [id])}`,
  )
}

function rowOf({ metadata: { image }, clock }: Context, name: string): UserList['users'][number] {
  const user = image.security.users.get(name)
  if (user === undefined) throw new DmqError('UNKNOWN_USER', unknownUser(name).message)
  const { roles, credentials, tokens, createdAt, previous, allows } = user
  const scram = SCRAM_MECHANISMS.filter(mechanism => mechanism in credentials)
  return {
    name,
    roles: [...roles],
    mechanisms: Object.keys(credentials).length === 0 ? [] : [...scram, 'PLAIN', 'REST'],
    logins: tokens.filter(({ expiresAt }) => expiresAt > clock.epoch()).length,
    createdAt,
    ...(image.security.revocationOf({ type: 'disabledUser', id: name }) && { isDisabled: true }),
    ...(previous && { isRotating: true }),
    ...(allows && { allows: [...allows] }),
  }
}

function viewOf(context: Context, name: string): UserView {
  return {
    ...rowOf(context, name),
    acls: context.metadata.image.security.acls.matching({ principal: `${USER}${name}` }),
  }
}
