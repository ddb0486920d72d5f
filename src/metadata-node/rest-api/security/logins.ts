import { userNameOf } from 'dmq-wire/security/caller'
import { Answer } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { TOKEN_MS } from '../../../shared/protocol/rest/security-schemas.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { loginNeeded } from '../../../shared/rest/rights/judge.ts'
import { cookieNameOf, setCookieText } from '../../../shared/rest/rights/login-cookie.ts'
import { rolesOf } from '../../../shared/security/authorizer.ts'
import { newToken, tokenText } from '../../../shared/security/tokens.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

export const handleDescribeCaller = metadataEndpoint(routes.describeCaller, ({ security }, { caller }) => {
  const { principal, mechanism, address, isEncrypted } = caller
  return { principal, mechanism, address, isEncrypted, roles: [...rolesOf(security.table, caller)] }
})

export const handleLogIn = metadataEndpoint(routes.logIn, (context, call) => {
  // With a token for a token, a stolen one would never expire.
  if (call.caller.mechanism !== 'password') throw loginNeeded()
  return issueToken(context, call, call.body)
})

/** Makes a token for a caller that has just shown its password, or has come from the issuer. */
export async function issueToken(
  context: Context,
  call: Call<unknown, { timeoutMs?: number }>,
  {
    lifetimeMs = TOKEN_MS.usual,
    cookiePath,
  }: { readonly lifetimeMs?: number; readonly cookiePath?: string | undefined },
): Promise<Answer> {
  const { principal, vouchedBy, roles = [], credentialsVersion, isEncrypted } = call.caller
  const name = userNameOf(principal)!
  const { proposer } = context.controller.duties
  const { token, secret } = newToken(proposer.now() + lifetimeMs)
  const proof =
    vouchedBy === 'issuer'
      ? { add: token, issuerRoles: roles }
      : { add: { ...token, credentialsVersion: credentialsVersion! } }
  // A repeat could not be told the secret, so each request makes a token.
  await proposer.submit(writeOf(context, { ...call, headers: {} }), () => ({
    type: 'ChangeTokensCommand',
    name,
    ...proof,
  }))
  // Later events name only the token. This one says which secret it came from.
  const { audit } = context.security
  if (audit.isOn) audit.changed(call.caller, { action: call.operation, detail: `made token ${token.id}` })
  const text = tokenText({ name, version: context.metadata.image.version, id: token.id, secret })
  if (cookiePath === undefined)
    return new Answer(201, { token: text, user: name, expiresAt: token.expiresAt })
  const attributes = { path: cookiePath, lifetimeMs, isEncrypted }
  call.setHeader(
    'set-cookie',
    setCookieText(cookieNameOf(context.consensus.status().clusterId), text, attributes),
  )
  return new Answer(204)
}

export const handleLogOut = metadataEndpoint(routes.logOut, async (context, call) => {
  const { caller, query } = call
  const user = context.security.table.users.get(userNameOf(caller.principal) ?? '')
  if (user === undefined) throw loginNeeded()
  const remove = user.tokens
    .map(({ id }) => id)
    .filter(id => query.everywhere === true || id === caller.tokenId)
  await context.controller.duties.proposer.submit(writeOf(context, call), () => ({
    type: 'ChangeTokensCommand',
    name: user.name,
    remove,
  }))
  return new Answer(204)
})

export const handleClearCookie = metadataEndpoint(
  routes.clearCookie,
  ({ consensus }, { query: { path = '/' }, caller: { isEncrypted }, setHeader }) => {
    setHeader(
      'set-cookie',
      setCookieText(cookieNameOf(consensus.status().clusterId), '', { path, lifetimeMs: 0, isEncrypted }),
    )
    return new Answer(204)
  },
)
