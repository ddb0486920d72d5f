import { counted } from 'dmq-wire/base/counted'
import { aclText } from 'dmq-wire/security/acl'
import type { Change } from '../../shared/metadata/change.ts'
import type { ChangeAclsCommand } from '../../shared/metadata/commands/change-acls.ts'
import type { ChangeRevocationsCommand } from '../../shared/metadata/commands/change-revocations.ts'
import type { ChangeTokensCommand } from '../../shared/metadata/commands/change-tokens.ts'
import type { ChangeUserCommand } from '../../shared/metadata/commands/change-user.ts'
import type { SetSecurityModeCommand } from '../../shared/metadata/commands/set-security-mode.ts'
import { modeText } from '../../shared/security/mode.ts'
import { revocationText } from '../../shared/security/revocation.ts'
import type { SecurityChange } from '../../shared/security/security-table.ts'

type SecurityCommand =
  | ChangeUserCommand
  | ChangeAclsCommand
  | ChangeRevocationsCommand
  | ChangeTokensCommand
  | SetSecurityModeCommand

const RULES_NAMED = 3

/** Says what a command has changed about who may do what. It names no verifier. */
export function securitySentence(command: SecurityCommand, changes: readonly Change[]): string {
  const rows = changes.flatMap(change => (change.kind === 'securityChanged' ? change.rows : []))
  switch (command.type) {
    case 'SetSecurityModeCommand':
      return modeText(command.settings)
    case 'ChangeTokensCommand':
      return `user ${command.name} has logged ${command.add === undefined ? 'out' : 'in'}`
    case 'ChangeAclsCommand':
      return rulesIn(rows).join('; ')
    case 'ChangeRevocationsCommand':
      return revocationsIn(rows)
    case 'ChangeUserCommand':
      return [userText(command, rows), ...rulesIn(rows)].join('; ')
  }
}

function userText(
  { name, action, credentials, rotation, allows, addRoles = [], removeRoles = [] }: ChangeUserCommand,
  rows: readonly SecurityChange[],
): string {
  if (rows.some(({ kind }) => kind === 'userRemoved')) return `user ${name} deleted`
  const parts = [
    ...(action === 'create' ? ['created'] : credentials === undefined ? [] : ['has new credentials']),
    ...(rotation === undefined
      ? []
      : [rotation === 'begin' ? 'keeps its old secret too' : 'has lost its old secret']),
    ...(allows === undefined ? [] : [`allows logins by ${allows.join(' and ') || 'its secret alone'}`]),
    ...addRoles.map(role => `has the role ${role}`),
    ...removeRoles.map(role => `has lost the role ${role}`),
  ]
  return `user ${name} ${parts.join(', ')}`.trim()
}

function revocationsIn(rows: readonly SecurityChange[]): string {
  const all = rows.filter(row => 'revocation' in row)
  const named = all
    .slice(0, RULES_NAMED)
    .map(
      ({ kind, revocation }) =>
        `${kind === 'revocationSet' ? '' : 'taken back: '}${revocationText(revocation)}`,
    )
  return [...named, ...(all.length > RULES_NAMED ? [`${all.length - RULES_NAMED} more`] : [])].join('; ')
}

function rulesIn(rows: readonly SecurityChange[]): string[] {
  const rules = rows.filter(row => 'acl' in row)
  const named = rules
    .slice(0, RULES_NAMED)
    .map(({ kind, acl }) => `${kind === 'aclAdded' ? 'ACL added' : 'ACL removed'}: ${aclText(acl)}`)
  return rules.length > RULES_NAMED ? [...named, `${counted(rules.length - RULES_NAMED, 'more ACL')}`] : named
}
