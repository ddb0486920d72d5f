type Claims = Readonly<Record<string, unknown>>

/** What a browser keeps while it is at the issuer. It ties the issuer's response to the tab that asked for it. */
export type BrowserChecks = { readonly state: string; readonly nonce: string; readonly codeVerifier: string }

export type DeviceLogin = {
  readonly deviceCode: string
  readonly userCode: string
  readonly url: string
  readonly intervalMs: number
  readonly expiresInMs: number
}

/** An OpenID Connect issuer, at which people log in. Methods reject with {@link IssuerRefused} or, if it cannot be asked, with another error. */
export interface IdentityProvider {
  readonly issuer: string
  /** Begins the authorization code flow, with PKCE. `url`: where the browser goes. */
  beginInBrowser(redirectUri: string): Promise<BrowserChecks & { readonly url: string }>
  /** `responseUrl`: where the issuer has sent the browser back to. */
  finishInBrowser(responseUrl: string, checks: BrowserChecks): Promise<Claims>
  /** Begins the device flow (RFC 8628). */
  beginOnDevice(): Promise<DeviceLogin>
  /** Asks once. */
  pollDevice(deviceCode: string): Promise<Claims | 'pending' | 'slowDown'>
}

/** The issuer has refused a login, or its response has failed a check. */
export class IssuerRefused extends Error {}
