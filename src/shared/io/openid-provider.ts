import * as oidc from 'openid-client'
import { messageOf } from '../base/errors.ts'
import {
  type BrowserChecks,
  type DeviceLogin,
  type IdentityProvider,
  IssuerRefused,
} from './identity-provider.ts'

type Claims = Readonly<Record<string, unknown>>

export type OpenIdSettings = {
  /** `https:`, or `http:` on this machine. */
  readonly issuer: string
  readonly clientId: string
  /** Null: DMQ is a public client. */
  readonly clientSecret: string | null
  readonly scopes: string
  /** False: the ID token lacks a claim that is needed, so the UserInfo endpoint is asked too. */
  readonly isEnough: (claims: Claims) => boolean
}

const TIMEOUT_S = 10
/** RFC 8628's default. */
const POLL_INTERVAL_S = 5
const DEVICE_GRANT = 'urn:ietf:params:oauth:grant-type:device_code'

/** Asks the issuer for its metadata at the first login, so that a node starts while the issuer is away. */
export class OpenIdProvider implements IdentityProvider {
  readonly issuer: string
  readonly #settings: OpenIdSettings
  #discovery: Promise<oidc.Configuration> | null = null

  constructor(settings: OpenIdSettings) {
    this.issuer = settings.issuer
    this.#settings = settings
  }

  #configuration(): Promise<oidc.Configuration> {
    const { issuer, clientId, clientSecret } = this.#settings
    const url = new URL(issuer)
    const execute = [
      oidc.enableNonRepudiationChecks,
      ...(url.protocol === 'http:' ? [oidc.allowInsecureRequests] : []),
    ]
    this.#discovery ??= oidc
      .discovery(url, clientId, undefined, clientSecret === null ? oidc.None() : bySecret(clientSecret), {
        execute,
        timeout: TIMEOUT_S,
      })
      .catch(error => {
        this.#discovery = null
        throw error
      })
    return this.#discovery
  }

  async beginInBrowser(redirectUri: string): ReturnType<IdentityProvider['beginInBrowser']> {
    const checks = {
      state: oidc.randomState(),
      nonce: oidc.randomNonce(),
      codeVerifier: oidc.randomPKCECodeVerifier(),
    }
    const url = oidc.buildAuthorizationUrl(await this.#configuration(), {
      redirect_uri: redirectUri,
      scope: this.#settings.scopes,
      state: checks.state,
      nonce: checks.nonce,
      code_challenge: await oidc.calculatePKCECodeChallenge(checks.codeVerifier),
      code_challenge_method: 'S256',
    })
    return { ...checks, url: url.href }
  }

  async finishInBrowser(responseUrl: string, { state, nonce, codeVerifier }: BrowserChecks): Promise<Claims> {
    const configuration = await this.#configuration()
    const checks = { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: codeVerifier }
    const tokens = await oidc
      .authorizationCodeGrant(configuration, new URL(responseUrl), checks)
      .catch(rethrow)
    return this.#claimsOf(configuration, tokens)
  }

  async beginOnDevice(): Promise<DeviceLogin> {
    const configuration = await this.#configuration()
    if (configuration.serverMetadata().device_authorization_endpoint === undefined)
      throw new IssuerRefused('it does not offer the device flow')
    const begun = await oidc
      .initiateDeviceAuthorization(configuration, { scope: this.#settings.scopes })
      .catch(rethrow)
    return {
      deviceCode: begun.device_code,
      userCode: begun.user_code,
      url: begun.verification_uri_complete ?? begun.verification_uri,
      intervalMs: 1_000 * (begun.interval ?? POLL_INTERVAL_S),
      expiresInMs: 1_000 * begun.expires_in,
    }
  }

  async pollDevice(deviceCode: string): ReturnType<IdentityProvider['pollDevice']> {
    const configuration = await this.#configuration()
    try {
      return await this.#claimsOf(
        configuration,
        await oidc.genericGrantRequest(configuration, DEVICE_GRANT, { device_code: deviceCode }),
      )
    } catch (error) {
      const code = error instanceof oidc.ResponseBodyError ? error.error : null
      return code === 'authorization_pending' ? 'pending' : code === 'slow_down' ? 'slowDown' : rethrow(error)
    }
  }

  async #claimsOf(
    configuration: oidc.Configuration,
    tokens: oidc.TokenEndpointResponse & oidc.TokenEndpointResponseHelpers,
  ): Promise<Claims> {
    const claims = tokens.claims()
    if (claims === undefined) throw new IssuerRefused('its response has no ID token. The scopes need openid')
    if (this.#settings.isEnough(claims) || configuration.serverMetadata().userinfo_endpoint === undefined)
      return claims
    return {
      ...(await oidc.fetchUserInfo(configuration, tokens.access_token, claims.sub).catch(rethrow)),
      ...claims,
    }
  }
}

/** HTTP Basic is the method that every issuer must have, unless its metadata say otherwise. */
function bySecret(secret: string): oidc.ClientAuth {
  return (server, ...rest) => {
    const takesBasic = server.token_endpoint_auth_methods_supported?.includes('client_secret_basic') ?? true
    return (takesBasic ? oidc.ClientSecretBasic : oidc.ClientSecretPost)(secret)(server, ...rest)
  }
}

function rethrow(error: unknown): never {
  if (error instanceof oidc.ResponseBodyError || error instanceof oidc.AuthorizationResponseError)
    throw new IssuerRefused([error.error, error.error_description].filter(Boolean).join(': '))
  if (error instanceof oidc.WWWAuthenticateChallengeError)
    throw new IssuerRefused('it does not accept the client id or secret of this cluster')
  const isOutage =
    !(error instanceof oidc.ClientError) || /TIMEOUT|ABORT|NOT_CONFORM|NOT_JSON/.test(error.code ?? '')
  throw isOutage ? error : new IssuerRefused(messageOf(error.cause instanceof Error ? error.cause : error))
}
