import { resolve } from 'node:path'
import { type Command, Option } from 'commander'
import { timeText } from 'dmq-wire/base/time-text'
import { withHome } from 'dmq-wire/io/text-file'
import type { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { assert } from '../../../shared/base/assert.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { TokenView } from '../../../shared/protocol/rest/security-schemas.ts'
import { amount } from '../arguments.ts'
import { basic, NO_LOGIN } from '../login/credentials.ts'
import { deviceLogin } from '../login/device-login.ts'
import { forgetLogin, ownLoginFile, readLogin, saveOwnLogin } from '../login/login-file.ts'
import { readPassword } from '../login/password-input.ts'
import type { Session } from '../session.ts'
import { clusterOptions, inSession } from '../session.ts'

type Flags = {
  readonly passwordFile?: string
  readonly lifetime?: number
  readonly printToken?: boolean
  readonly sso?: boolean
}

export function login(program: Command): void {
  clusterOptions(program.command('login'))
    .argument('[user]', 'left out: say who is logged in')
    .description('log in, so that later commands find the cluster and need no password')
    .option(
      '--password-file <file>',
      'take the password from the first line of a file, and not from the terminal or a pipe',
    )
    .option('--lifetime <ms>', 'how long the login is valid, such as 30d (default: 12h)', text =>
      amount(text, 'ms'),
    )
    .addOption(
      new Option('--sso', "log in at the cluster's OpenID Connect issuer, in any browser").conflicts([
        'passwordFile',
        'lifetime',
      ]),
    )
    .option('--print-token', 'print a token for DMQ_TOKEN or Authorization: Bearer, and save nothing')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq login admin -b host1:9091,host2:9091,host3:9091 --ca-file certs/ca.crt\n  dmq login --sso -b https://host1:9091 --ca-file certs/ca.crt',
    )
    .action((user: string | undefined, flags: Flags, command: Command) => {
      if (flags.sso && user !== undefined)
        command.error('error: with --sso the issuer says who you are. Leave the user out')
      if (flags.sso) return inSession(command, session => keepToken(session, flags, deviceLogin), NO_LOGIN)
      return user === undefined ? tellCaller(command) : logIn(user, flags, command)
    })

  clusterOptions(program.command('logout'))
    .description('end the login')
    .option('--everywhere', 'end all logins of this user')
    .addHelpText('after', '\nExample:\n  dmq logout')
    .action(({ everywhere = false }: { everywhere?: boolean }, command: Command) =>
      inSession(command, async ({ client, print }) => {
        await client.call(routes.logOut, { query: { everywhere } }).catch((error: unknown) => {
          if (everywhere || (error as RequestFailed).code !== 'UNAUTHENTICATED') throw error
        })
        const isOfThisCluster = readLogin(ownLoginFile())?.bootstrap.some(url =>
          client.urls.some(asked => new URL(asked).host === new URL(url).host),
        )
        if (isOfThisCluster && !process.env.DMQ_TOKEN) forgetLogin(ownLoginFile())
        print({ loggedOut: true }, () => 'logged out')
      }),
    )
}

function tellCaller(command: Command): Promise<void> {
  return inSession(command, async ({ client, print }) => {
    const view = await client.call(routes.describeCaller)
    const roles = view.roles.length === 0 ? '' : `, with the roles ${view.roles.join(', ')}`
    print(view, () =>
      view.mechanism === 'none' ? 'not logged in' : `${view.principal}, by ${view.mechanism}${roles}`,
    )
  })
}

async function logIn(user: string, flags: Flags, command: Command): Promise<void> {
  const password = await readPassword(flags.passwordFile, `Password of ${user}`)
  const body = flags.lifetime === undefined ? {} : { lifetimeMs: flags.lifetime }
  const byPassword = async ({ client }: Session): Promise<TokenView> => {
    const view = await client.call(routes.logIn, { body })
    assert(view !== null, 'only a request for a cookie is answered without a token')
    return view
  }
  await inSession(command, session => keepToken(session, flags, byPassword), basic(user, password))
}

async function keepToken(
  session: Session,
  { printToken }: Flags,
  obtain: (session: Session) => Promise<TokenView>,
): Promise<void> {
  const {
    client,
    print,
    credentials: { caFile },
  } = session
  const bootstrap = [...client.urls]
  const view = await obtain(session)
  const { user, token, expiresAt } = view
  if (printToken) return print(view, () => token)
  saveOwnLogin({
    bootstrap,
    user,
    token,
    ...(caFile === null ? {} : { caFile: resolve(withHome(caFile)) }),
  })
  print({ user, expiresAt }, () => `logged in as ${user} until ${timeText(expiresAt)}`)
}
