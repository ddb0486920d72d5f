import type { Command } from 'commander'
import { commandLine } from 'dmq-wire/base/command-line'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { aclCommand } from '../../../shared/security/acl-commands.ts'
import { adminOptions } from '../security/admin-options.ts'
import type { RuleFlags } from '../security/rule-options.ts'
import { aclsOf, aclsText, principalOf, ruleOptions, topicsOfQueuesIn } from '../security/rule-options.ts'
import { inSession } from '../session.ts'

export function acl(program: Command): void {
  const group = program.command('acl').description('manage ACLs: who may do what')

  adminOptions(group.command('list'))
    .alias('ls')
    .argument('[principal]', 'a user, or Role:NAME', principalOf)
    .option('--topic <topic>', 'only the ACLs that apply to this topic')
    .option('--group <group>', 'only the ACLs that apply to this group')
    .description('list ACLs')
    .addHelpText('after', '\nExamples:\n  dmq acl list billing\n  dmq acl list --topic orders')
    .action(
      (
        principal: string | undefined,
        { topic, group }: { topic?: string; group?: string },
        command: Command,
      ) =>
        inSession(command, async ({ client, print }) => {
          const resourceName = topic ?? group
          const resourceType = topic === undefined ? 'GROUP' : 'TOPIC'
          const query =
            resourceName === undefined
              ? { principal }
              : ({ principal, resourceType, resourceName, patternType: 'MATCH' } as const)
          const { acls } = await client.call(routes.listAcls, { query })
          print(acls, () => aclsText(acls))
        }),
    )

  ruleOptions(adminOptions(group.command('add')))
    .argument('<principal>', "a user, Role:NAME, or '*' for all users", principalOf)
    .description('add ACLs')
    .addHelpText(
      'after',
      "\nExamples:\n  dmq acl add billing --consume payments\n  dmq acl add billing --topic 'bills.*' --operation create,describe-configs",
    )
    .action(addRules)

  ruleOptions(adminOptions(group.command('remove')))
    .argument('<principal>', 'as it was added', principalOf)
    .option('--all', 'all ACLs of the principal')
    .description(
      'remove ACLs, named as they were added; its own groups and transactional ids stay unless they are named',
    )
    .addHelpText(
      'after',
      '\nExamples:\n  dmq acl remove billing --consume payments\n  dmq acl remove Role:analysts --all',
    )
    .action(async (principal: string, flags: RuleFlags & { all?: boolean }, command: Command) => {
      const named = { group: [], transactionalId: [], ...flags }
      if (!flags.all) requireRules(principal, named, command)
      await inSession(command, async ({ client, print }) => {
        const filters = flags.all
          ? [{ principal }]
          : aclsOf(principal, named, command, await topicsOfQueuesIn(client, flags))
        const { acls } = await client.call(routes.removeAcls, { body: { filters } })
        if (acls.length === 0)
          throw new RequestFailed(
            'NOT_FOUND',
            `there is no such ACL; ${commandLine('acl list', [principal])} shows those that are`,
          )
        print(acls, () => `Removed:\n${aclsText(acls)}`)
      })
    })

  adminOptions(group.command('suggest'))
    .description('print the commands that would allow what was refused, or would have been')
    .addHelpText('after', '\nExample:\n  dmq acl suggest > rules.sh    # read it, then run it')
    .action((_flags: object, command: Command) =>
      inSession(command, async ({ client, print, note }) => {
        const { acls, silent } = await client.call(routes.suggestAcls)
        if (silent.length > 0)
          note('UNREACHABLE', `what ${silent.join(', ')} have seen is missing: they do not answer`)
        print(
          acls,
          () =>
            acls.map(one => aclCommand('add', one)).join('\n') ||
            '# nothing was seen that the rules do not allow',
        )
      }),
    )
}

function requireRules(principal: string, flags: RuleFlags, command: Command): void {
  if (aclsOf(principal, flags, command).length === 0)
    command.error('error: which rules? Give --produce, --consume, or a resource with --operation')
}

export async function addRules(principal: string, flags: RuleFlags, command: Command): Promise<void> {
  requireRules(principal, flags, command)
  await inSession(command, async ({ client, print, note }) => {
    const body = { acls: aclsOf(principal, flags, command, await topicsOfQueuesIn(client, flags)) }
    const { acls, warnings = [] } = await client.call(routes.addAcls, { body })
    // `dmq role create` is meant to name a new role.
    if (command.name() === 'add') for (const warning of warnings) note('UNKNOWN_PRINCIPAL', warning)
    print(acls, () => (acls.length === 0 ? 'these rules are there already' : `Added:\n${aclsText(acls)}`))
  })
}
