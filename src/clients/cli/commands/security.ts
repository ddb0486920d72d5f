import { Argument, type Command } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { timeText } from 'dmq-wire/base/time-text'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { SecurityView } from '../../../shared/protocol/rest/security-schemas.ts'
import { modeText, STEPS } from '../../../shared/security/mode.ts'
import { adminOptions } from '../security/admin-options.ts'
import { inSession } from '../session.ts'
import { sheet, table } from '../table.ts'
import { certificateRevocations } from './revoke.ts'

export function security(program: Command): void {
  const group = adminOptions(program.command('security'))
    .description(
      'show the security mode, the certificates of the nodes, and clients without TLS or authentication',
    )
    .addHelpText('after', '\nExamples:\n  dmq security\n  dmq security set rights logged')
    .action((_flags: object, command: Command) =>
      inSession(command, async ({ client, print }) => {
        const view = await client.call(routes.describeSecurity)
        print(view, () => securityText(view))
      }),
    )

  certificateRevocations(group)

  adminOptions(group.command('set'))
    .addArgument(new Argument('<setting>').choices(Object.keys(STEPS)))
    .argument('<step>', 'tls and login: offered or required; rights: off, logged or enforced')
    .description('take a step towards a secure cluster, or back; it first names who would be cut off')
    .option('--force', 'cut them off')
    .addHelpText('after', '\nExample:\n  dmq security set tls required')
    .action(async (setting: keyof typeof STEPS, step: string, _flags: object, command: Command) => {
      if (!(STEPS[setting] as readonly string[]).includes(step))
        command.error(`error: ${setting} is one of ${STEPS[setting].join(', ')}`)
      await inSession(command, async ({ client, print, note }) => {
        const body = { [setting]: step, force: command.optsWithGlobals().force === true }
        const mode = await client.call(routes.changeSecurity, { body })
        print(mode, () => modeText(mode))
        if (setting === 'login' && mode.login !== 'required')
          note('NEEDS_INSECURE', 'from now on, a node that serves other machines starts only with --insecure')
      })
    })
}

function securityText({ mode, admins, nodes, lacking }: SecurityView): string {
  const head = sheet([
    ['tls', mode.tls],
    ['login', mode.login],
    ['rights', mode.rights],
    ['admins', admins.join(', ') || null],
  ])
  const rows = nodes.map(({ node, certificate, listeners }) => [
    node,
    certificate && timeText(certificate.expiresAt),
    certificate?.issuer ?? null,
    certificate && counted(certificate.trusted.length, 'CA'),
    listeners.map(({ protocol, port }) => `${protocol}:${port}`).join(' ') || null,
  ])
  const isWithoutTls = nodes.every(({ certificate }) => certificate === null)
  const faults = nodes.flatMap(({ node, fault }) =>
    fault === null || isWithoutTls ? [] : `${node}: ${fault}`,
  )
  const clients = lacking.map(({ principal, address, listener, lacks }) => [
    principal,
    address,
    listener,
    lacks,
  ])
  return [
    head,
    table(['NODE', 'GOOD UNTIL', 'ISSUER', 'TRUSTS', 'LISTENERS'], rows),
    ...(faults.length === 0 ? [] : [faults.join('\n')]),
    ...(clients.length === 0
      ? []
      : [`Clients of the last minute:\n${table(['PRINCIPAL', 'FROM', 'AT', 'LACKS'], clients)}`]),
  ].join('\n\n')
}
