// What a node makes of its options for an issuer of tokens.

import type { SingleSignOn } from '../../metadata-node/rest-api/security/single-sign-on.ts'
import { FatalError, lineOf } from '../../shared/base/errors.ts'
import { plainHost } from '../../shared/base/node-address.ts'
import { isLoopback } from '../../shared/io/ip-address.ts'
import type { VerifyBearer } from '../../shared/security/authenticator.ts'
import { type ClaimRules, claimAt, groupRolesIn, identityIn } from '../../shared/security/issuer-claims.ts'
import { OPTIONS, type Options } from '../options/options.ts'

function claimRulesOf({ oauthSubjectClaim, oauthGroupsClaim, oauthGroupRoles }: Options): ClaimRules {
  try {
    return {
      userClaim: oauthSubjectClaim!,
      groupsClaim: oauthGroupsClaim!,
      groupRoles: groupRolesIn(oauthGroupRoles ?? ''),
    }
  } catch (error) {
    throw new FatalError(`${OPTIONS.oauthGroupRoles.key}: ${lineOf(error)}`)
  }
}

/** Returns a function that loads the verifier of an issuer's tokens, once. Null: the options name no issuer, or not all of it. */
export function bearerLoader(options: Options): (() => Promise<VerifyBearer>) | null {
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
    verifier = async token => {
      const claims = await verify(token)
      return { ...identityIn(claims, rules), expiresAt: claims.exp! * 1_000 }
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
    oidcScopes,
    oidcUserClaim,
  } = options
  if (issuer === null && clientId === null && clientSecret === null) return null
  if (issuer === null || clientId === null)
    throw new FatalError(
      `single sign-on needs both ${OPTIONS.oidcIssuer.key} and ${OPTIONS.oidcClientId.key}`,
    )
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
  const needed = [rules.userClaim, ...(rules.groupRoles.size > 0 ? [rules.groupsClaim] : [])]
  const { OpenIdProvider } = await import('../../shared/io/openid-provider.ts')
  const provider = new OpenIdProvider({
    issuer,
    clientId,
    clientSecret,
    scopes: [...new Set(['openid', ...oidcScopes!.split(/[\s,]+/)])].join(' ').trim(),
    isEnough: claims => needed.every(name => claimAt(claims, name) !== undefined),
  })
  return { provider, rules }
}
