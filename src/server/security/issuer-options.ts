// What a node makes of its options for an issuer of tokens.

import { FatalError, lineOf } from 'dmq-wire/base/errors'
import { plainHost } from 'dmq-wire/base/node-address'
import type { SingleSignOn } from '../../metadata-node/rest-api/security/single-sign-on.ts'
import { isLoopback } from '../../shared/io/ip-address.ts'
import type { VerifyBearer } from '../../shared/security/authenticator.ts'
import { parseGroupRoles } from '../../shared/security/group-roles.ts'
import {
  type ClaimRules,
  type Claims,
  claimAt,
  groupsText,
  identityIn,
  missingGroupsFault,
} from '../../shared/security/issuer-claims.ts'
import type { Log } from '../log/logger.ts'
import { OPTIONS, type Options } from '../options/options.ts'

/** So many holders of tokens without their groups get a warning. */
const WARNED_MAX = 1_000

function claimRulesOf({ oauthSubjectClaim, oauthGroupsClaim, oauthGroupRoles }: Options): ClaimRules {
  try {
    return {
      userClaim: oauthSubjectClaim!,
      groupsClaim: oauthGroupsClaim!,
      groupRoles: parseGroupRoles(oauthGroupRoles ?? ''),
    }
  } catch (error) {
    throw new FatalError(`${OPTIONS.oauthGroupRoles.key}: ${lineOf(error)}`)
  }
}

/** Returns a function that loads the verifier of an issuer's tokens, once. Null: the options name no issuer, or not all of it. */
export function bearerLoader(options: Options, log: Log): (() => Promise<VerifyBearer>) | null {
  const { oauthKeysUrl: keysUrl, oauthIssuer: issuer, oauthAudience } = options
  const rules = claimRulesOf(options)
  if (keysUrl === null || issuer === null || oauthAudience === null) return null
  let verifier: VerifyBearer | undefined
  let loading: Promise<VerifyBearer> | undefined
  const load = async (): Promise<VerifyBearer> => {
    const { bearerVerifier } = await import('../../shared/io/bearer-tokens.ts')
    const verify = await bearerVerifier({
      keysUrl,
      issuer,
      audiences: oauthAudience.split(',').map(one => one.trim()),
    })
    const warned = new Set<string>()
    verifier = async token => {
      const claims = await verify(token)
      const identity = identityIn(claims, rules)
      // An application may need no role at all, so it is not refused.
      const fault = missingGroupsFault(claims, rules)
      if (fault !== null && !warned.has(identity.name) && warned.size < WARNED_MAX) {
        warned.add(identity.name)
        log('warn', 'security.groups', `the token of ${identity.name} gives no roles: ${fault}`)
      }
      return { ...identity, groupsText: groupsText(claims, rules), expiresAt: claims.exp! * 1_000 }
    }
    return verifier
  }
  return async () => {
    loading ??= load().finally(() => {
      if (verifier === undefined) loading = undefined
    })
    return loading
  }
}

/** Null: the options name no issuer for people. Throws {@link FatalError}. */
export async function singleSignOnOf(options: Options): Promise<SingleSignOn | null> {
  const {
    oidcIssuer: issuer,
    oidcClientId: clientId,
    oidcClientSecret: clientSecret,
    oidcDeviceClientId: deviceId,
    oidcDeviceClientSecret: deviceSecret,
    oidcAllowedDomains,
    oidcScopes,
    oidcUserClaim,
  } = options
  const requiresRole = options.oidcRequireRole === null ? null : options.oidcRequireRole === 'true'
  const given = [issuer, clientId, clientSecret, deviceId, deviceSecret, oidcAllowedDomains]
  if (given.every(value => value === null) && !requiresRole) return null
  if (issuer === null || clientId === null)
    throw new FatalError(
      `single sign-on needs both ${OPTIONS.oidcIssuer.key} and ${OPTIONS.oidcClientId.key}`,
    )
  if (deviceSecret !== null && deviceId === null)
    throw new FatalError(`${OPTIONS.oidcDeviceClientSecret.key} needs ${OPTIONS.oidcDeviceClientId.key}`)
  const url = URL.parse(issuer)
  if (
    url?.protocol !== 'https:' &&
    !(url?.protocol === 'http:' && (await isLoopback(plainHost(url.hostname))))
  )
    throw new FatalError(
      `${OPTIONS.oidcIssuer.key}: expected https:// or http://localhost, got ${JSON.stringify(issuer)}`,
    )

  const ofTokens = claimRulesOf(options)
  const rules = { ...ofTokens, userClaim: oidcUserClaim ?? ofTokens.userClaim }
  const domains = oidcAllowedDomains === null ? null : parseDomains(oidcAllowedDomains)
  const needed = [
    rules.userClaim,
    ...(rules.groupRoles.size > 0 ? [rules.groupsClaim] : []),
    ...(domains === null ? [] : ['email', 'email_verified']),
  ]
  const { OpenIdProvider } = await import('../../shared/io/openid-provider.ts')
  const provider = new OpenIdProvider({
    issuer,
    client: { id: clientId, secret: clientSecret },
    deviceClient: deviceId === null ? null : { id: deviceId, secret: deviceSecret },
    scopes: [...new Set(['openid', ...oidcScopes!.split(/[\s,]+/)])].join(' ').trim(),
    isEnough: (claims: Claims) => needed.every(name => claimAt(claims, name) !== undefined),
  })
  return { provider, rules, requiresRole, domains }
}

function parseDomains(text: string): string[] {
  const domains = text
    .toLowerCase()
    .split(/[\s,]+/)
    .filter(one => one !== '')
    .map(one => one.replace(/^@/, ''))
  if (domains.length > 0 && domains.every(domain => /^[\p{L}\d-]+(\.[\p{L}\d-]+)*$/u.test(domain)))
    return domains
  throw new FatalError(
    `${OPTIONS.oidcAllowedDomains.key}: expected domains such as example.org, without wildcards, got ${JSON.stringify(text)}`,
  )
}
