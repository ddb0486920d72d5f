import type { Command } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { printable } from 'dmq-wire/base/printable'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { ROLE } from 'dmq-wire/security/caller'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { roleNameFault } from '../../../shared/security/roles.ts'
import { adminOptions } from '../security/admin-options.ts'
import type { RuleFlags } from '../security/rule-options.ts'
import { ruleOptions } from '../security/rule-options.ts'
import { inSession } from '../session.ts'
import { table } from '../table.ts'
import { addRules } from './acl.ts'
import { userText } from './user.ts'

export function role(program: Command): void {
  const group = program
    .command('role')
    .description('manage roles, which give permissions to many users at once')

  adminOptions(group.command('list'))
    .alias('ls')
    .description('list roles and their members')
    .addHelpText('after', '\nExample:\n  dmq role list')
    .action((_flags: object, command: Command) =>
      inSession(command, async ({ client, print }) => {
        const { roles } = await client.call(routes.listRoles)
        const rows = roles.map(({ name, members, builtIn, acls }) => [
          name,
          members.join() || null,
          builtIn ?? `${counted(acls.length, 'ACL')}: dmq acl list Role:${name}`,
        ])
        print(roles, () => table(['ROLE', 'MEMBERS', 'MAY DO'], rows))
      }),
    )

  ruleOptions(adminOptions(group.command('create <role>')))
    .description('create a role by giving it permissions, as dmq acl add Role:NAME does')
    .addHelpText('after', "\nExample:\n  dmq role create analysts --consume 'orders*' --group 'analysis-*'")
    .action((name: string, flags: RuleFlags, command: Command) => {
      const fault = roleNameFault(name)
      return fault === null ? addRules(`${ROLE}${name}`, flags, command) : command.error(`error: ${fault}`)
    })

  for (const [verb, field, description] of [
    ['grant', 'addRoles', 'make a user a member of a role'],
    ['revoke', 'removeRoles', 'take a role from a user'],
  ] as const)
    adminOptions(group.command(`${verb} <role> <user>`))
      .description(description)
      .addHelpText('after', `\nExample:\n  dmq role ${verb} operator ada`)
      .action((name: string, user: string, _flags: object, command: Command) =>
        inSession(command, async ({ client, print, note }) => {
          const { roles } = await client.call(routes.listRoles, { query: { consistency: 'linearizable' } })
          if (!roles.some(one => one.name === printable(name)))
            throw new RequestFailed(
              'INVALID_REQUEST',
              `there is no role ${name}; there are ${roles.map(one => one.name).join(', ')}. dmq role create makes one`,
            )
          const view = await client.call(routes.changeUser, { params: { user }, body: { [field]: [name] } })
          for (const warning of view.warnings ?? []) note('UNKNOWN_PRINCIPAL', warning)
          print(view, () => userText(view))
        }),
      )
}
