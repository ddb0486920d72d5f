import { closed, Id, Nullable, Text, Time, Version } from 'dmq-wire/rest/fields'
import type { Operation } from 'dmq-wire/security/acl'
import { OPERATIONS, PATTERN_TYPES, PERMISSIONS, RESOURCE_TYPES } from 'dmq-wire/security/acl'
import { FOREIGN_LOGINS } from 'dmq-wire/security/caller'
import Type, { type Static } from 'typebox'
import { STEPS } from '../../security/mode.ts'
import { REVOCATION_TYPES } from '../../security/revocation.ts'
import { ReadQuery } from './schemas.ts'

/** Limits for one request. A filter that names no single rule goes through all of them. */
export const ACLS_AT_ONCE = { rules: 10_000, wideFilters: 100 } as const

const OneOf = <Name extends string>(names: readonly Name[]) =>
  Type.Unsafe<Name>({ type: 'string', enum: [...names] })
const KeyOf = <Name extends string>(numbers: Readonly<Record<Name, number>>) =>
  OneOf(Object.keys(numbers) as Name[])
const Name = Type.String({ maxLength: 1_000 })
export const Roles = Type.Array(Text(64), { maxItems: 100 })

const rule = {
  principal: Type.String({ maxLength: 1_000, description: 'User:name, User:* or Role:name' }),
  host: Type.String({
    maxLength: 1_000,
    description: 'an IP address of clients, a network such as 10.0.0.0/8, or *',
  }),
  permission: KeyOf(PERMISSIONS),
  operation: KeyOf(OPERATIONS),
  resourceType: KeyOf(RESOURCE_TYPES),
  patternType: KeyOf(PATTERN_TYPES),
  resourceName: Type.String({ maxLength: 1_000, description: '* for all; the cluster is kafka-cluster' }),
}
const AclSchema = Type.Object(rule, closed)
const Acls = Type.Array(AclSchema, { maxItems: ACLS_AT_ONCE.rules })
const filter = Type.Partial(
  Type.Object({ ...rule, patternType: OneOf(['LITERAL', 'PREFIXED', 'MATCH']) }),
).properties

export const AclsQuery = Type.Object({ ...ReadQuery.properties, ...filter }, closed)
export const AddAclsBody = Type.Object({ acls: Acls }, closed)
export const DeleteAclsBody = Type.Object(
  {
    filters: Type.Array(Type.Object(filter, closed), {
      maxItems: ACLS_AT_ONCE.rules,
      description: 'a field that is left out matches everything',
    }),
  },
  closed,
)
const Warnings = Type.Optional(
  Type.Array(Type.String(), { description: 'of a change: users and roles in it that are not known' }),
)
export const AclList = Type.Object({ version: Version, acls: Type.Array(AclSchema), warnings: Warnings })
export type AclList = Static<typeof AclList>
export const Suggestions = Type.Object({
  acls: Type.Array(AclSchema),
  silent: Type.Array(Type.String(), { description: 'nodes that did not answer' }),
})
export type Suggestions = Static<typeof Suggestions>

export const Allows = Type.Array(OneOf(FOREIGN_LOGINS), {
  maxItems: FOREIGN_LOGINS.length,
  description:
    "beside its secret, the user may log in with a certificate of another CA, or with an issuer's token",
})
export const Revocations = Type.Array(
  Type.Object(
    {
      type: OneOf(REVOCATION_TYPES),
      id: Type.String({
        maxLength: 1_000,
        description: 'the name of a user, or the SHA-256 of a public key',
      }),
    },
    closed,
  ),
)
export const RevocationList = Type.Object({ version: Version, revocations: Revocations })
export type RevocationList = Static<typeof RevocationList>
export const REVOCATIONS_AT_ONCE = 1_000
const SomeRevocations = Type.Optional(Type.Array(Revocations.items, { maxItems: REVOCATIONS_AT_ONCE }))
export const ChangeRevocationsBody = Type.Object({ add: SomeRevocations, remove: SomeRevocations }, closed)

export const UserParams = Type.Object({ user: Text(1_000) })
const password = {
  password: Type.Optional(
    Type.String({ minLength: 12, maxLength: 1_000, description: 'chosen by a person: for REST and PLAIN' }),
  ),
  scram: Type.Optional(
    Type.Boolean({
      description: 'the chosen password is good for SCRAM too, and easier to guess for who steals a disk',
    }),
  ),
}
export const CreateUserBody = Type.Object(
  {
    name: Text(1_000),
    ...password,
    secret: Type.Optional(
      Type.Boolean({ description: 'false: the user has a certificate, or tokens of an issuer' }),
    ),
    roles: Type.Optional(Roles),
    acls: Type.Optional(Acls),
  },
  { ...closed, description: 'Without a password, a secret is made, and is in this answer alone.' },
)
export const ChangeUserBody = Type.Object(
  {
    ...password,
    secret: Type.Optional(Type.Boolean({ description: 'true: a new secret is made' })),
    rotation: Type.Optional(
      Type.Unsafe<'begin' | 'end'>({
        type: 'string',
        enum: ['begin', 'end'],
        description: 'begin: the old secret stays good beside the new one. end: it does not any more',
      }),
    ),
    allows: Type.Optional(Allows),
    addRoles: Type.Optional(Roles),
    removeRoles: Type.Optional(Roles),
  },
  { ...closed, minProperties: 1 },
)
const user = {
  name: Type.String(),
  roles: Type.Array(Type.String()),
  mechanisms: Type.Array(Type.String(), { description: 'by which it can log in with its password' }),
  logins: Type.Integer({ description: 'tokens that have not expired' }),
  createdAt: Time,
  isDisabled: Type.Optional(Type.Boolean()),
  isRotating: Type.Optional(Type.Boolean({ description: 'its old secret is good too' })),
  allows: Type.Optional(Allows),
}
export const UserView = Type.Object({
  ...user,
  acls: Type.Array(AclSchema),
  secret: Type.Optional(Type.String()),
  warnings: Warnings,
})
export type UserView = Static<typeof UserView>
export const UserList = Type.Object({ version: Version, users: Type.Array(Type.Object(user)) })
export type UserList = Static<typeof UserList>
export const RoleList = Type.Object({
  version: Version,
  roles: Type.Array(
    Type.Object({
      name: Type.String(),
      builtIn: Nullable(Type.String()),
      members: Type.Array(Type.String()),
      acls: Type.Array(AclSchema),
    }),
  ),
})
export type RoleList = Static<typeof RoleList>

const Verifier = Type.Optional(
  Nullable(
    Type.Object(
      {
        iterations: Type.Integer({ minimum: 4_096, maximum: 16_384 }),
        verifier: Type.String({ maxLength: 600, pattern: '^[\\w+/=]+(\\.[\\w+/=]+){2}$' }),
      },
      closed,
    ),
  ),
)
export const ScramBody = Type.Object(
  {
    name: Text(1_000),
    credentials: Type.Object({ 'SCRAM-SHA-256': Verifier, 'SCRAM-SHA-512': Verifier }, closed),
  },
  closed,
)

export const TOKEN_MS = { usual: 12 * 3_600_000, max: 400 * 24 * 3_600_000 } as const
const COOKIE_PATH = { pattern: '^/[!-:<-~]{0,500}$' }
export const CookieQuery = Type.Object({ path: Type.Optional(Type.String(COOKIE_PATH)) }, closed)

export const LoginBody = Type.Object(
  {
    lifetimeMs: Type.Optional(Type.Integer({ minimum: 1, maximum: TOKEN_MS.max })),
    cookiePath: Type.Optional(
      Type.String({
        ...COOKIE_PATH,
        description: 'for browsers: the token comes as a cookie for this path, and the answer has no body',
      }),
    ),
  },
  closed,
)
export const TokenView = Type.Object({
  token: Type.String({ description: 'for Authorization: Bearer' }),
  user: Type.String(),
  expiresAt: Time,
})
export type TokenView = Static<typeof TokenView>
export const CallerView = Type.Object({
  principal: Type.String(),
  mechanism: Type.String(),
  address: Type.String(),
  isEncrypted: Type.Boolean(),
  roles: Type.Array(Type.String()),
})
export type CallerView = Static<typeof CallerView>

const settings = { tls: OneOf(STEPS.tls), login: OneOf(STEPS.login), rights: OneOf(STEPS.rights) }
export const ModeView = Type.Object({ ...settings, since: Time })
export const ChangeModeBody = Type.Object(
  {
    ...Type.Partial(Type.Object(settings)).properties,
    force: Type.Optional(Type.Boolean({ description: 'also if nodes or clients are cut off' })),
  },
  { ...closed, minProperties: 1 },
)

const Lacking = Type.Object({
  lacks: OneOf(['tls', 'login']),
  principal: Type.String(),
  listener: Type.String(),
  address: Type.String(),
})
const CertificateView = Type.Object({
  expiresAt: Time,
  issuer: Type.String(),
  trusted: Type.Array(Type.String()),
})
export type CertificateView = Static<typeof CertificateView>
const ListenerView = Type.Object({
  name: Type.String(),
  protocol: Type.String(),
  host: Type.String(),
  port: Id,
})
export type ListenerView = Static<typeof ListenerView>
const ofNode = { certificate: Nullable(CertificateView), listeners: Type.Array(ListenerView) }

/** What one node has, and whom it has seen. */
export const NodeReport = Type.Object({
  ...ofNode,
  hasTls: Type.Boolean({ description: 'this request came with TLS' }),
  lacking: Type.Array(Lacking),
  refusals: Type.Array(
    Type.Object({
      principal: Type.String(),
      address: Type.String(),
      operation: OneOf([...(Object.keys(OPERATIONS) as Operation[]), 'ADMINISTER' as const]),
      resourceType: rule.resourceType,
      resourceName: Type.String(),
    }),
  ),
})
export type NodeReport = Static<typeof NodeReport>

export const SecurityView = Type.Object({
  mode: ModeView,
  admins: Type.Array(Type.String()),
  nodes: Type.Array(
    Type.Object({
      node: Type.String(),
      fault: Nullable(Type.String({ description: 'why it cannot be reached with TLS' })),
      ...ofNode,
    }),
  ),
  lacking: Type.Array(Lacking, { description: 'clients of the last minute without TLS, or without a login' }),
})
export type SecurityView = Static<typeof SecurityView>

export const ExplainAccessQuery = Type.Object(
  {
    ...ReadQuery.properties,
    resourceType: OneOf(['TOPIC', 'GROUP', 'TRANSACTIONAL_ID', 'CLUSTER']),
    resourceName: Type.Optional(Name),
    operation: Type.Optional(rule.operation),
    address: Type.Optional(Name),
  },
  closed,
)
