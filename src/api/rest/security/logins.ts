import Type from 'typebox'
import { closed } from '../../../protocol/rest/fields.ts'
import { WriteQuery } from '../../../protocol/rest/schemas.ts'
import {
  CallerView,
  CookieQuery,
  LoginBody,
  TOKEN_MS,
  TokenView,
} from '../../../protocol/rest/security-schemas.ts'
import { userNameOf } from '../../../security/caller.ts'
import { newToken, tokenText } from '../../../security/tokens.ts'
import { Answer } from '../../http/answer.ts'
import { metadataEndpoint } from '../context.ts'
import { loginNeeded } from '../rights/judge.ts'
import { cookieNameOf, setCookieText } from '../rights/login-cookie.ts'
import { writeOf } from '../write.ts'

const path = '/security/login'

export const describeCaller = metadataEndpoint({
  name: 'describeCaller',
  method: 'GET',
  path,
  needs: 'login',
  schema: { summary: 'Who this node takes the caller for.', response: { 200: CallerView } },
  handle({ security }, { caller: { principal, mechanism, address, isEncrypted } }): CallerView {
    const roles = security.table.users.get(userNameOf(principal) ?? '')?.roles ?? []
    return { principal, mechanism, address, isEncrypted, roles: [...roles] }
  },
})

export const logIn = metadataEndpoint({
  name: 'logIn',
  method: 'POST',
  path,
  needs: 'login',
  schema: {
    summary:
      'Gives a token for the password in Authorization: Basic. It is good for 12 hours, unless lifetimeMs says otherwise.',
    body: LoginBody,
    querystring: WriteQuery,
    response: { 201: TokenView, 204: { type: 'null', description: 'the token is in Set-Cookie' } },
  },
  async handle(context, call) {
    const { caller, body } = call
    // With a token for a token, a stolen one would never expire.
    if (caller.mechanism !== 'password') throw loginNeeded()
    const name = userNameOf(caller.principal)!
    const { proposer } = context.controller.duties
    const { lifetimeMs = TOKEN_MS.usual, cookiePath } = body
    const { token, secret } = newToken(proposer.now() + lifetimeMs)
    // A repeat could not be told the secret, so each request makes a token.
    await proposer.submit(writeOf(context, { ...call, headers: {} }), () => ({
      type: 'ChangeTokensCommand',
      name,
      add: { ...token, credentialsVersion: caller.credentialsVersion! },
    }))
    const text = tokenText({ name, version: context.metadata.image.version, id: token.id, secret })
    if (cookiePath === undefined)
      return new Answer(201, { token: text, user: name, expiresAt: token.expiresAt })
    const attributes = { path: cookiePath, lifetimeMs, isEncrypted: caller.isEncrypted }
    call.setHeader(
      'set-cookie',
      setCookieText(cookieNameOf(context.consensus.status().clusterId), text, attributes),
    )
    return new Answer(204)
  },
})

export const logOut = metadataEndpoint({
  name: 'logOut',
  method: 'DELETE',
  path,
  needs: 'login',
  schema: {
    summary: 'Ends the token of this request, or with everywhere=true all tokens of its user.',
    querystring: Type.Object({ ...WriteQuery.properties, everywhere: Type.Optional(Type.Boolean()) }, closed),
    response: { 204: { type: 'null', description: 'done' } },
  },
  async handle(context, call) {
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
  },
})

export const clearCookie = metadataEndpoint({
  name: 'clearCookie',
  method: 'DELETE',
  path: '/security/cookie',
  needs: 'login',
  schema: {
    summary: 'Takes the cookie of this path from a browser. It needs no controller, and ends no token.',
    querystring: CookieQuery,
    response: { 204: { type: 'null', description: 'done' } },
  },
  handle({ consensus }, { query: { path = '/' }, caller: { isEncrypted }, setHeader }) {
    setHeader(
      'set-cookie',
      setCookieText(cookieNameOf(consensus.status().clusterId), '', { path, lifetimeMs: 0, isEncrypted }),
    )
    return new Answer(204)
  },
})
