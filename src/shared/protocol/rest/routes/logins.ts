import { closed } from 'dmq-wire/rest/fields'
import { WriteQuery } from 'dmq-wire/rest/queries'
import { metadataRoute } from 'dmq-wire/rest/route'
import Type from 'typebox'
import { RightsQuery, RightsView } from '../overview-schemas.ts'
import { CallerView, CookieQuery, LoginBody, TokenView } from '../security-schemas.ts'
import {
  BeginInBrowserBody,
  BrowserLoginView,
  DeviceLoginView,
  FinishInBrowserBody,
  PendingView,
  PollDeviceBody,
  SignOnView,
} from '../sign-on-schemas.ts'

export const describeCaller = metadataRoute({
  name: 'describeCaller',
  method: 'GET',
  path: '/security/login',
  needs: 'login',
  schema: { summary: 'Who this node takes the caller for.', response: { 200: CallerView } },
})

export const logIn = metadataRoute({
  name: 'logIn',
  method: 'POST',
  path: '/security/login',
  needs: 'login',
  schema: {
    summary:
      'Gives a token for the password in Authorization: Basic. It is good for 12 hours, unless lifetimeMs says otherwise.',
    body: LoginBody,
    querystring: WriteQuery,
    response: { 201: TokenView, 204: { type: 'null', description: 'the token is in Set-Cookie' } },
  },
})

export const logOut = metadataRoute({
  name: 'logOut',
  method: 'DELETE',
  path: '/security/login',
  needs: 'login',
  audit: 'change',
  schema: {
    summary: 'Ends the token of this request, or with everywhere=true all tokens of its user.',
    querystring: Type.Object({ ...WriteQuery.properties, everywhere: Type.Optional(Type.Boolean()) }, closed),
    response: { 204: { type: 'null', description: 'done' } },
  },
})

export const clearCookie = metadataRoute({
  name: 'clearCookie',
  method: 'DELETE',
  path: '/security/cookie',
  needs: 'login',
  schema: {
    summary: 'Takes the cookie of this path from a browser. It needs no controller, and ends no token.',
    querystring: CookieQuery,
    response: { 204: { type: 'null', description: 'done' } },
  },
})

export const describeRights = metadataRoute({
  name: 'describeRights',
  method: 'GET',
  path: '/security/rights',
  needs: 'login',
  schema: {
    summary: 'What the caller may do with the cluster, and with a topic or a group.',
    querystring: RightsQuery,
    response: { 200: RightsView },
  },
})

export const describeSignOn = metadataRoute({
  name: 'describeSignOn',
  method: 'GET',
  path: '/security/sso',
  needs: 'tls',
  schema: { summary: 'The issuer at which people log in.', response: { 200: SignOnView } },
})

export const beginSignOn = metadataRoute({
  name: 'beginSignOn',
  method: 'POST',
  path: '/security/sso/browser',
  needs: 'tls',
  schema: {
    summary: 'Begins a login in a browser: the authorization code flow, with PKCE.',
    body: BeginInBrowserBody,
    response: { 200: BrowserLoginView },
  },
})

export const finishSignOn = metadataRoute({
  name: 'finishSignOn',
  method: 'POST',
  path: '/security/sso/browser/token',
  needs: 'tls',
  schema: {
    summary: "Gives a token for the issuer's response to a browser. It is good for 12 hours.",
    body: FinishInBrowserBody,
    querystring: WriteQuery,
    response: { 201: TokenView, 204: { type: 'null', description: 'the token is in Set-Cookie' } },
  },
})

export const beginDeviceSignOn = metadataRoute({
  name: 'beginDeviceSignOn',
  method: 'POST',
  path: '/security/sso/device',
  needs: 'tls',
  schema: {
    summary: 'Begins a login in a terminal: the device flow.',
    body: Type.Object({}, closed),
    response: { 200: DeviceLoginView },
  },
})

export const pollDeviceSignOn = metadataRoute({
  name: 'pollDeviceSignOn',
  method: 'POST',
  path: '/security/sso/device/token',
  needs: 'tls',
  schema: {
    summary:
      'Gives a token for 12 hours once the person has confirmed the code at the issuer. Until then it answers 202.',
    body: PollDeviceBody,
    querystring: WriteQuery,
    response: { 201: TokenView, 202: PendingView },
  },
})
