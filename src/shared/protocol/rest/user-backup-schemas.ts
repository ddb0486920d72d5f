import { closed, Text } from 'dmq-wire/rest/fields'
import Type, { type Static } from 'typebox'
import { AclList, Allows, Revocations, Roles } from './security-schemas.ts'

export const USERS_AT_ONCE = 500

const Scram = Type.Optional(
  Type.Object(
    {
      iterations: Type.Integer({ minimum: 4_096, maximum: 16_384 }),
      verifier: Type.String({ maxLength: 600, pattern: '^[\\w+/=]+(\\.[\\w+/=]+){2}$' }),
      source: Type.Optional(Type.Union([Type.Literal('kafka'), Type.Literal('password')])),
    },
    closed,
  ),
)
const Scrypt = Type.Optional(
  Type.Object(
    {
      iterations: Type.Integer({ minimum: 2 ** 14, maximum: 2 ** 14 }),
      verifier: Type.String({ maxLength: 600, pattern: '^[\\w+/=]+\\.[\\w+/=]+$' }),
    },
    closed,
  ),
)
const Credentials = Type.Object({ 'SCRAM-SHA-256': Scram, 'SCRAM-SHA-512': Scram, scrypt: Scrypt }, closed)

/** `previous`: the old secret of a rotation. */
const SavedUser = Type.Object(
  {
    name: Text(1_000),
    roles: Roles,
    credentials: Credentials,
    previous: Type.Optional(Credentials),
    allows: Type.Optional(Allows),
  },
  closed,
)
export type SavedUser = Static<typeof SavedUser>

export const UserBackup = Type.Object({
  clusterId: Type.String(),
  isEnforced: Type.Boolean({ description: 'the cluster requires a login, and enforces ACLs' }),
  users: Type.Array(SavedUser),
  acls: AclList.properties.acls,
  revocations: Revocations,
})
export type UserBackup = Static<typeof UserBackup>

export const RestoreUsersBody = Type.Object(
  { users: Type.Array(SavedUser, { maxItems: USERS_AT_ONCE }) },
  closed,
)
