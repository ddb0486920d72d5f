import { closed } from 'dmq-wire/rest/fields'
import { NameQuery } from 'dmq-wire/rest/named-path'
import { clusterPermission, isSelf, nameOf, rights } from 'dmq-wire/rest/needs'
import { WriteQuery } from 'dmq-wire/rest/queries'
import { metadataRoute } from 'dmq-wire/rest/route'
import { onCluster } from 'dmq-wire/security/acl'
import Type from 'typebox'
import { ReadQuery } from '../schemas.ts'
import {
  ChangeUserBody,
  CreateUserBody,
  RoleList,
  ScramBody,
  UserList,
  UserParams,
  UserView,
} from '../security-schemas.ts'
import { RestoreUsersBody, UserBackup } from '../user-backup-schemas.ts'

const UserWriteQuery = Type.Object({ ...WriteQuery.properties, ...NameQuery.properties }, closed)

/** Users may set their own passwords, if they have given the old one with this request. */
const changesUser = rights(({ params, query, body }, { caller }) => {
  const isOwnPassword =
    caller.mechanism === 'password' && (body.addRoles ?? body.removeRoles ?? body.allows) === undefined
  return isOwnPassword && isSelf(caller, nameOf(params.user, query)) ? [] : [onCluster('ADMINISTER')]
})

export const backUpUsers = metadataRoute({
  name: 'backUpUsers',
  method: 'GET',
  path: '/security/backup',
  needs: clusterPermission('ADMINISTER'),
  // It changes nothing, but gives every verifier away.
  audit: 'change',
  schema: {
    summary:
      'All users with their roles and the verifiers of their secrets, all ACLs, and what is revoked. It needs an administrator in every mode.',
    response: { 200: UserBackup },
  },
})

export const restoreUsers = metadataRoute({
  name: 'restoreUsers',
  method: 'POST',
  path: '/security/backup',
  needs: clusterPermission('ADMINISTER'),
  bodyBytesMax: 8 * 1024 * 1024,
  isIdempotent: true,
  schema: {
    summary: 'Creates users as a backup has them. A user that exists already stays as it is.',
    body: RestoreUsersBody,
    querystring: WriteQuery,
    response: { 204: { type: 'null', description: 'all of them exist now' } },
  },
})

export const listUsers = metadataRoute({
  name: 'listUsers',
  method: 'GET',
  path: '/security/users',
  needs: clusterPermission('DESCRIBE'),
  schema: { summary: 'Users, by name.', querystring: ReadQuery, response: { 200: UserList } },
})

export const describeUser = metadataRoute({
  name: 'describeUser',
  method: 'GET',
  path: '/security/users/:user',
  needs: rights(({ params, query }, { caller }) =>
    isSelf(caller, nameOf(params.user, query)) ? [] : [onCluster('DESCRIBE')],
  ),
  nameInQuery: 'user',
  schema: {
    summary: 'A user with its roles and ACLs.',
    params: UserParams,
    querystring: NameQuery,
    response: { 200: UserView },
  },
})

export const createUser = metadataRoute({
  name: 'createUser',
  method: 'POST',
  path: '/security/users',
  needs: clusterPermission('ADMINISTER'),
  schema: {
    summary: 'Creates a user, with its roles and ACLs, in one step.',
    body: CreateUserBody,
    querystring: WriteQuery,
    response: { 201: UserView },
  },
})

export const changeUser = metadataRoute({
  name: 'changeUser',
  method: 'PATCH',
  path: '/security/users/:user',
  needs: changesUser,
  nameInQuery: 'user',
  schema: {
    summary:
      'Gives a user a new password or secret, which ends its connections and tokens; or rotates its secret, or changes its roles.',
    params: UserParams,
    body: ChangeUserBody,
    querystring: UserWriteQuery,
    response: { 200: UserView },
  },
})

export const deleteUser = metadataRoute({
  name: 'deleteUser',
  method: 'DELETE',
  path: '/security/users/:user',
  needs: clusterPermission('ADMINISTER'),
  nameInQuery: 'user',
  schema: {
    summary: 'Deletes a user with its ACLs, and ends its connections.',
    params: UserParams,
    querystring: UserWriteQuery,
    response: { 204: { type: 'null', description: 'deleted' } },
  },
})

export const changeScram = metadataRoute({
  name: 'changeScram',
  method: 'PATCH',
  path: '/security/scram',
  needs: clusterPermission('ADMINISTER'),
  mayBePassedOn: true,
  schema: {
    summary:
      "Sets or removes verifiers of SCRAM, as Kafka's API does. A verifier is salt.StoredKey.ServerKey, each in base64.",
    body: ScramBody,
    querystring: WriteQuery,
    response: { 204: { type: 'null', description: 'done' } },
  },
})

export const listRoles = metadataRoute({
  name: 'listRoles',
  method: 'GET',
  path: '/security/roles',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'Roles: those that are built in, and all that have members or ACLs.',
    querystring: ReadQuery,
    response: { 200: RoleList },
  },
})
