import { closed, Nullable, Text } from 'dmq-wire/rest/fields'
import Type, { type Static } from 'typebox'
import { LoginBody } from './security-schemas.ts'

export const SignOnView = Type.Object({
  issuer: Nullable(Type.String({ description: 'null: there is no single sign-on' })),
})
export type SignOnView = Static<typeof SignOnView>

const ConsoleUrl = (description: string) =>
  Type.String({ maxLength: 8_000, pattern: '^https?://[^?#]+/console/(\\?.*)?$', description })
const checks = { state: Text(200), nonce: Text(200), codeVerifier: Text(200) }

export const BeginInBrowserBody = Type.Object(
  { redirectUri: ConsoleUrl('the URL of the console, as the issuer knows it') },
  closed,
)
export const BrowserLoginView = Type.Object({
  url: Type.String({ description: 'where the browser goes' }),
  ...checks,
})
export type BrowserLoginView = Static<typeof BrowserLoginView>
export const FinishInBrowserBody = Type.Object(
  {
    responseUrl: ConsoleUrl('where the issuer has sent the browser back to'),
    ...checks,
    cookiePath: LoginBody.properties.cookiePath,
  },
  closed,
)

export const DeviceLoginView = Type.Object({
  deviceCode: Type.String(),
  userCode: Type.String(),
  url: Type.String({ description: 'where a person confirms the code' }),
  intervalMs: Type.Number(),
  expiresInMs: Type.Number(),
})
export type DeviceLoginView = Static<typeof DeviceLoginView>
export const PollDeviceBody = Type.Object({ deviceCode: Text(4_000) }, closed)
export const PendingView = Type.Object({
  slowDown: Type.Boolean({ description: 'wait five seconds longer from now on' }),
})
export type PendingView = Static<typeof PendingView>
