import { resolve } from 'node:path'
import { Argument, type Command } from 'commander'
import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { withHome } from 'dmq-wire/io/text-file'
import { requestOf } from 'dmq-wire/rest/request'
import type { BodyOf } from 'dmq-wire/rest/route'
import type { Acl } from 'dmq-wire/security/acl'
import { FOREIGN_LOGINS, USER } from 'dmq-wire/security/caller'
import type { RestClient } from '../../../shared/protocol/rest/client/client.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { UserView } from '../../../shared/protocol/rest/security-schemas.ts'
import { BUILT_IN_ROLES } from '../../../shared/security/roles.ts'
import { readPassword } from '../login/password-input.ts'
import { adminOptions } from '../security/admin-options.ts'
import { clientSettings, jobSettings, loginListener } from '../security/client-settings.ts'
import type { RuleFlags } from '../security/rule-options.ts'
import { aclsOf, aclsText, applicationOptions, topicsOfQueuesIn } from '../security/rule-options.ts'
import type { Session } from '../session.ts'
import { inSession } from '../session.ts'
import { sheet, table } from '../table.ts'
import { userRevocations } from './revoke.ts'

type UserChange = BodyOf<typeof routes.changeUser>
type PasswordFlags = { readonly password?: boolean; readonly passwordFile?: string; readonly scram?: boolean }
type CreateFlags = PasswordFlags & RuleFlags & { readonly role?: string[]; readonly secret: boolean }

function passwordOptions(command: Command): Command {
  return adminOptions(command)
    .option(
      '--password',
      'for a person: ask for a password, and make no secret. It is good for dmq login and PLAIN',
    )
    .option('--password-file <file>', 'the same, from the first line of a file')
    .option('--scram', 'that password is good for SCRAM too')
}

export function user(program: Command): void {
  const group = program.command('user').description('create applications and people who log in')

  applicationOptions(passwordOptions(group.command('create <name>')))
    .description('create a user with its permissions; prints its secret once, with settings for clients')
    .option(
      '--role <role>',
      'admin, operator, viewer, or one of your own',
      (role: string, before: string[] = []) => [...before, role],
    )
    .option('--no-secret', 'it logs in with a certificate, or a token of an issuer')
    .addHelpText(
      'after',
      "\nExamples:\n  dmq user create billing --produce 'bills.*' --consume orders\n  dmq user create mailer --work emails --send webhooks\n  dmq user create ada --password --role admin",
    )
    .action(async (name: string, flags: CreateFlags, command: Command) => {
      const aclsWith = (topics?: ReadonlyMap<string, string>): Acl[] =>
        aclsOf(`${USER}${name}`, flags, command, topics)
      // Wrong options are told before a password is asked for.
      aclsWith()
      const body = {
        name,
        roles: flags.role ?? [],
        ...(flags.secret ? await passwordOf(name, flags) : { secret: false }),
      }
      await inSession(command, async session => {
        const acls = aclsWith(await topicsOfQueuesIn(session.client, flags))
        await withSecret(session, client => client.call(routes.createUser, { body: { ...body, acls } }))
      })
    })

  passwordOptions(group.command('password <name>'))
    .description('give a user a new secret or password; its connections and tokens end')
    .option(
      '--keep-old',
      'rotate: the old one stays valid, with its connections, until dmq user retire-secret',
    )
    .addHelpText(
      'after',
      '\nExamples:\n  dmq user password billing\n  dmq user password admin --tls-dir /etc/dmq    # when nobody can log in',
    )
    .action(async (name: string, flags: PasswordFlags & { keepOld?: boolean }, command: Command) => {
      const body: UserChange = {
        ...(await passwordOf(name, flags)),
        ...(flags.keepOld && { rotation: 'begin' }),
      }
      await inSession(command, session =>
        withSecret(session, client => client.call(routes.changeUser, { params: { user: name }, body })),
      )
    })

  adminOptions(group.command('retire-secret <name>'))
    .description("end a rotation: the user's old secret, its connections and all the user's tokens end")
    .addHelpText('after', '\nExample:\n  dmq user retire-secret billing')
    .action((name: string, _flags: object, command: Command) =>
      changeUser(command, name, { rotation: 'end' }),
    )

  adminOptions(group.command('allow <name>'))
    .addArgument(new Argument('[logins...]', 'none: only its secret').choices(FOREIGN_LOGINS))
    .description('let a user that has a secret also log in with a certificate of another CA, or at an issuer')
    .addHelpText('after', '\nExample:\n  dmq user allow ada issuer')
    .action((name: string, allows: NonNullable<UserChange['allows']>, _flags: object, command: Command) =>
      changeUser(command, name, { allows }),
    )

  userRevocations(group)

  adminOptions(group.command('list'))
    .alias('ls')
    .description('list users')
    .addHelpText('after', '\nExample:\n  dmq user list')
    .action((_flags: object, command: Command) =>
      inSession(command, async ({ client, print }) => {
        const { users } = await client.call(routes.listUsers)
        const rows = users.map(({ name, roles, mechanisms, isDisabled }) => [
          name,
          roles.join() || null,
          isDisabled ? 'nothing: it is disabled' : mechanisms.join() || null,
        ])
        print(users, () => table(['USER', 'ROLES', 'LOGS IN BY'], rows))
      }),
    )

  adminOptions(group.command('describe <name>'))
    .description('show the roles and ACLs of a user')
    .addHelpText('after', '\nExample:\n  dmq user describe billing')
    .action((name: string, _flags: object, command: Command) =>
      inSession(command, async ({ client, print }) => {
        const view = await client.call(routes.describeUser, { params: { user: name } })
        print(view, () => userText(view))
      }),
    )

  adminOptions(group.command('delete <name>'))
    .description(
      'delete a user with its ACLs; its connections end, and its certificates and tokens are refused',
    )
    .addHelpText('after', '\nExample:\n  dmq user delete billing')
    .action((name: string, _flags: object, command: Command) =>
      inSession(command, async ({ client, print }) => {
        await client.call(routes.deleteUser, { params: { user: name } })
        print({ deleted: name }, () => `user ${printable(name)} deleted`)
      }),
    )
}

function changeUser(command: Command, name: string, body: UserChange): Promise<void> {
  return inSession(command, async ({ client, print }) => {
    const view = await client.call(routes.changeUser, { params: { user: name }, body })
    print(view, () => userText(view))
  })
}

async function passwordOf(
  name: string,
  { password, passwordFile, scram = false }: PasswordFlags,
): Promise<Pick<UserChange, 'secret' | 'password' | 'scram'>> {
  if (password !== true && passwordFile === undefined) return { secret: true }
  return { password: await readPassword(passwordFile, `New password of ${name}`, true), scram }
}

async function withSecret(
  { client, print, note, credentials }: Session,
  send: (client: RestClient) => Promise<UserView>,
): Promise<void> {
  // Asked first: a user that changes its own password is logged out by that.
  const view = await client.exchange(requestOf(routes.describeSecurity), 0).catch(() => null)
  const made = await send(client)
  const { name: user, secret, roles, warnings = [] } = made
  for (const warning of warnings) note('UNKNOWN_PRINCIPAL', warning)
  if (secret === undefined) return print(made, () => userText(made))

  const listener = view && loginListener(view.body)
  const caFile = credentials.caFile && resolve(withHome(credentials.caFile))
  const settings = listener && clientSettings({ ...listener, caFile, user, secret })
  const forKafka = settings
    ? [
        `kafkajs:\n${settings.kafkajs}`,
        `librdkafka (kcat -F, confluent-kafka):\n${settings.librdkafka}`,
        `Java:\n${settings.java}`,
      ]
    : ["No listener has SASL yet, so Kafka's clients cannot log in: see docs/operating/securing.md"]
  const forJobs = jobSettings(client.urls, { caFile, user, secret })
  const forClients = [
    ...forKafka,
    `dmq-queue:\n${forJobs.dmqQueue}`,
    `dmq-bullmq/register (environment variables):\n${forJobs.dmqBullmq}`,
  ]
  const isPerson = roles.some(role => BUILT_IN_ROLES.has(role)) && made.acls.length === 0
  print({ ...made, settings, jobSettings: forJobs }, () =>
    [
      userText(made),
      `The secret is shown only now:\n${secret}`,
      ...(isPerson ? [`Log in with: ${commandLine('login', [user])}`] : forClients),
    ].join('\n\n'),
  )
}

export function userText({
  name,
  roles,
  mechanisms,
  logins,
  acls,
  isDisabled,
  isRotating,
  allows = [],
}: UserView): string {
  const states = [isDisabled && 'disabled', isRotating && 'its old secret is good too'].filter(Boolean)
  const head = sheet([
    ['user', name],
    ['roles', roles.join(', ') || null],
    [
      'logs in by',
      [...mechanisms, ...(mechanisms.length > 0 ? allows : [])].join(', ') ||
        'a certificate, or a token of an issuer',
    ],
    ['tokens', logins],
    ...states.map((state): [string, string] => ['state', `${state}`]),
  ])
  return acls.length === 0 ? head : `${head}\n\n${aclsText(acls)}`
}
