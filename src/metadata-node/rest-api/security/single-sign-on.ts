// People log in at an OpenID Connect issuer, and get a token of the cluster as for a password. The node talks to the issuer,
// so its tokens and the client secret never reach a browser or a terminal. It keeps nothing between two requests.

import { DmqError, lineOf } from 'dmq-wire/base/errors'
import type { Caller } from 'dmq-wire/security/caller'
import { Answer } from '../../../shared/http/answer.ts'
import { type IdentityProvider, IssuerRefused } from '../../../shared/io/identity-provider.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { TOKEN_MS } from '../../../shared/protocol/rest/security-schemas.ts'
import type { SignOnView } from '../../../shared/protocol/rest/sign-on-schemas.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { requirePrivate } from '../../../shared/rest/rights/judge.ts'
import { rolesOf } from '../../../shared/security/authorizer.ts'
import {
  type ClaimRules,
  type Claims,
  domainFault,
  groupsText,
  identityIn,
  missingGroupsFault,
} from '../../../shared/security/issuer-claims.ts'
import { LoginRefused } from '../../../shared/security/scram.ts'
import { USER_NAME_MAX } from '../../../shared/security/user.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { issueToken } from './logins.ts'

export type SingleSignOn = {
  readonly provider: IdentityProvider
  readonly rules: ClaimRules
  /** True: a person without any role is refused. False: nobody is. Null: a person is refused whom no role, ACL or domain names. */
  readonly requiresRole: boolean | null
  /** Null: people of every domain may log in. */
  readonly domains: readonly string[] | null
}

const MECHANISM = 'sso'
/** Anybody may begin a login. So many requests of one address may be at the issuer at a time. */
const AT_ISSUER_MAX = 8
const atIssuer = new Map<string, number>()

/** Asks the issuer. A refusal goes to the audit log, and is told to the person, who has to mend it. */
async function askIssuer<T>(
  { singleSignOn, security, clock }: Context,
  caller: Caller,
  ask: (signOn: SingleSignOn) => Promise<T>,
): Promise<T> {
  requirePrivate(caller)
  if (singleSignOn === undefined)
    throw new DmqError(
      'INVALID_REQUEST',
      'this node has no single sign-on. Start all metadata nodes with --oidc-issuer and --oidc-client-id',
    )
  const { address } = caller
  const running = atIssuer.get(address) ?? 0
  if (running >= AT_ISSUER_MAX)
    throw new DmqError('OVERLOADED', 'too many logins of this address wait for the issuer')
  atIssuer.set(address, running + 1)
  const began = clock.monotonic()
  try {
    return await ask(singleSignOn)
  } catch (error) {
    if (!(error instanceof IssuerRefused || error instanceof LoginRefused))
      throw new DmqError(
        'ISSUER_UNAVAILABLE',
        `the issuer ${singleSignOn.provider.issuer} cannot be asked (${lineOf(error)}). Passwords, and the files of a metadata node, still log in`,
      )
    const refusal =
      error instanceof LoginRefused
        ? error
        : new LoginRefused(`the issuer refuses: ${error.message.slice(0, 1_000)}`)
    await security.failed(caller, MECHANISM, null, refusal, began)
    throw new DmqError('UNAUTHENTICATED', refusal.message)
  } finally {
    const left = atIssuer.get(address)! - 1
    if (left === 0) atIssuer.delete(address)
    else atIssuer.set(address, left)
  }
}

/** Throws {@link LoginRefused}. A person who is refused here does not become a user. */
function personOf(
  { security, clock }: Context,
  { listener, address, proxy, isEncrypted }: Caller,
  claims: Claims,
  { rules, requiresRole, domains }: SingleSignOn,
): Caller {
  let identity: ReturnType<typeof identityIn>
  try {
    identity = identityIn(claims, rules)
  } catch (error) {
    throw new LoginRefused(`the ID token is refused: ${lineOf(error)}`)
  }
  const { name } = identity
  // Without its groups, a person would also escape the ACLs that deny its roles something.
  const fault = (domains && domainFault(claims, domains)) ?? missingGroupsFault(claims, rules)
  if (fault !== null)
    throw new LoginRefused(`the ID token is refused: ${fault}`, name.slice(0, USER_NAME_MAX))

  const origin = { listener, address, ...(proxy !== undefined && { proxy }), isEncrypted }
  const groups = groupsText(claims, rules)
  const expiresAt = clock.epoch() + TOKEN_MS.usual
  const person = security.authenticator.byIssuer(origin, MECHANISM, {
    ...identity,
    groupsText: groups,
    expiresAt,
  })
  const hasRole = rolesOf(security.table, person).length > 0
  const isNamed = domains !== null || security.table.acls.matching({ principal: person.principal }).length > 0
  if (!hasRole && (requiresRole ?? !isNamed))
    throw new LoginRefused(
      `${name} has no role, and this cluster requires one (oidc.require-role). Ask an administrator for one${groups === null ? '' : `. The issuer has sent ${groups}`}`,
      name,
    )
  return person
}

async function admit(
  context: Context,
  call: Call<unknown, { timeoutMs?: number }>,
  person: Caller,
  cookiePath?: string,
): Promise<Answer> {
  const answer = await issueToken(context, { ...call, caller: person }, { cookiePath })
  context.security.audit.loggedIn(person)
  return answer
}

/** A code is good once, so only the controller may redeem it. Throws NOT_CONTROLLER. */
function requireController({ controller }: Context): void {
  void controller.duties
}

export const handleDescribeSignOn = metadataEndpoint(
  routes.describeSignOn,
  ({ singleSignOn }): SignOnView => ({ issuer: singleSignOn?.provider.issuer ?? null }),
)

export const handleBeginSignOn = metadataEndpoint(routes.beginSignOn, (context, { caller, body }) =>
  askIssuer(context, caller, ({ provider }) => provider.beginInBrowser(body.redirectUri)),
)

export const handleFinishSignOn = metadataEndpoint(routes.finishSignOn, async (context, call) => {
  const { caller, body } = call
  requireController(context)
  const person = await askIssuer(context, caller, async signOn =>
    personOf(context, caller, await signOn.provider.finishInBrowser(body.responseUrl, body), signOn),
  )
  return admit(context, call, person, body.cookiePath)
})

export const handleBeginDeviceSignOn = metadataEndpoint(routes.beginDeviceSignOn, (context, { caller }) =>
  askIssuer(context, caller, ({ provider }) => provider.beginOnDevice()),
)

export const handlePollDeviceSignOn = metadataEndpoint(routes.pollDeviceSignOn, async (context, call) => {
  requireController(context)
  const found = await askIssuer(context, call.caller, async signOn => {
    const claims = await signOn.provider.pollDevice(call.body.deviceCode)
    return typeof claims === 'string' ? claims : personOf(context, call.caller, claims, signOn)
  })
  return typeof found === 'string'
    ? new Answer(202, { slowDown: found === 'slowDown' })
    : admit(context, call, found)
})
