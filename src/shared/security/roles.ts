import type { Permission } from 'dmq-wire/security/acl'

export const ADMIN = 'admin'

type BuiltIn = { readonly purpose: string; readonly grants: (need: Permission) => boolean }

const ON_RECORDS: readonly Permission['operation'][] = ['READ', 'WRITE', 'IDEMPOTENT_WRITE']

/** Roles that need no ACLs. Any other role is a principal `Role:name`, and has what its ACLs give it. */
export const BUILT_IN_ROLES: ReadonlyMap<string, BuiltIn> = new Map([
  [ADMIN, { purpose: 'everything; no rule denies it anything', grants: () => true }],
  [
    'operator',
    {
      purpose: 'everything except reading and writing records, and changing users, ACLs and the mode',
      // To reset the offsets of a group is to READ it, and to abort a transaction is to WRITE it.
      grants: ({ operation, resourceType }: Permission) =>
        resourceType === 'GROUP' ||
        resourceType === 'TRANSACTIONAL_ID' ||
        (operation !== 'ADMINISTER' && !ON_RECORDS.includes(operation)),
    },
  ],
  [
    'viewer',
    {
      purpose: 'looking at everything except records',
      grants: ({ operation }: Permission) => operation === 'DESCRIBE' || operation === 'DESCRIBE_CONFIGS',
    },
  ],
])

/** Null: the name is legal. */
export function roleNameFault(name: string): string | null {
  return /^[\w.-]{1,64}$/.test(name)
    ? null
    : `the name of a role has 1 to 64 letters, digits, dots, dashes and underscores; this is ${JSON.stringify(name.slice(0, 100))}`
}
