// The commands that take access away, and give it back.

import type { Command } from 'commander'
import { FatalError } from 'dmq-wire/base/errors'
import { printable } from 'dmq-wire/base/printable'
import { withHome } from 'dmq-wire/io/text-file'
import { certificatesIn } from 'dmq-wire/io/tls/certificate-set'
import { readPem } from 'dmq-wire/io/tls/certificates'
import { keyIdOf, namesOf } from '../../../shared/io/tls/peer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { nodesIn } from '../../../shared/security/certificate-names.ts'
import { type Revocation, revocationText } from '../../../shared/security/revocation.ts'
import { adminOptions } from '../security/admin-options.ts'
import { inSession, type Session } from '../session.ts'
import { table } from '../table.ts'

async function change({ client, print }: Session, revocation: Revocation, isUndone: boolean): Promise<void> {
  const body = isUndone ? { remove: [revocation] } : { add: [revocation] }
  const { revocations } = await client.call(routes.changeRevocations, { body })
  const what =
    revocation.type === 'certificate'
      ? `the certificate with the key ${revocation.id}`
      : `the user ${revocation.id}`
  const undone = revocations.length > 0 ? `${what} can log in again` : `${what} was not shut out`
  print({ ...revocation, isRevoked: !isUndone }, () =>
    printable(isUndone ? undone : `${revocationText(revocation)}. Its connections end`),
  )
}

/** Adds `dmq user disable` and `dmq user enable`. */
export function userRevocations(group: Command): void {
  adminOptions(group.command('disable <name>'))
    .description('disable every way for a user to authenticate; it keeps its secret, roles and ACLs')
    .addHelpText('after', '\nExample:\n  dmq user disable billing')
    .action((id: string, _flags: object, command: Command) =>
      inSession(command, async session => {
        const { users } = await session.client.call(routes.listUsers)
        if (!users.some(({ name }) => name === printable(id) || name === id))
          session.note(
            'UNKNOWN_USER',
            `there is no user ${id}. Certificates and tokens with this name are refused all the same`,
          )
        await change(session, { type: 'disabledUser', id }, false)
      }),
    )

  adminOptions(group.command('enable <name>'))
    .description('let a disabled or deleted user log in again')
    .addHelpText('after', '\nExample:\n  dmq user enable billing')
    .action((id: string, _flags: object, command: Command) =>
      inSession(command, session => change(session, { type: 'disabledUser', id }, true)),
    )
}

/** Adds `dmq security revoke` and `dmq security revoked`. */
export function certificateRevocations(group: Command): void {
  adminOptions(group.command('revoke'))
    .argument('<certificate>', "a client's certificate in PEM, or its key as the audit log names it")
    .description('revoke one certificate, and all others with its key')
    .option('--undo', 'take that back')
    .addHelpText('after', '\nExample:\n  dmq security revoke certs/user-billing/tls.crt')
    .action((given: string, { undo = false }: { undo?: boolean }, command: Command) => {
      const id = /^[\da-f]{64}$/i.test(given) ? given.toLowerCase() : clientKeyIn(given)
      return inSession(command, session => change(session, { type: 'certificate', id }, undo))
    })

  adminOptions(group.command('revoked'))
    .description('list disabled users, deleted users and revoked certificates')
    .addHelpText('after', '\nExample:\n  dmq security revoked')
    .action((_flags: object, command: Command) =>
      inSession(command, async ({ client, print }) => {
        const { revocations } = await client.call(routes.listRevocations)
        print(revocations, () =>
          revocations.length === 0
            ? 'nothing is revoked'
            : table(
                ['WHAT', 'NAME OR KEY'],
                revocations.map(({ type, id }) => [type, id]),
              ),
        )
      }),
    )
}

function clientKeyIn(file: string): string {
  const certificate = certificatesIn(readPem(withHome(file)))[0]!
  if (!certificate.ca && nodesIn(namesOf(certificate)).length === 0) return keyIdOf(certificate)
  throw new FatalError(
    `${file} is the certificate of a node or a CA; expected that of a client. For a stolen machine, change the CA: docs/operating/stolen.md`,
  )
}
