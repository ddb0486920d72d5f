import { once } from 'node:events'
import { createServer } from 'node:http'
import { exportJWK, generateKeyPair } from 'jose'
// @ts-expect-error: it comes without types
import Provider from 'oidc-provider'

export const AUDIENCE = 'urn:dmq:test'
export const CLIENT_SECRET = 'the-secret-of-a-test'

/** Starts a real OpenID provider on loopback. Each client gets tokens with its id as the subject. */
export async function startIssuer(clients: readonly string[]) {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as { port: number }).port}`
  const keys = await generateKeyPair('RS256', { extractable: true })
  const provider = new Provider(url, {
    clients: clients.map(id => ({
      client_id: id,
      client_secret: CLIENT_SECRET,
      grant_types: ['client_credentials'],
      redirect_uris: [],
      response_types: [],
    })),
    jwks: { keys: [{ ...(await exportJWK(keys.privateKey)), kid: 'one', alg: 'RS256' }] },
    ttl: { ClientCredentials: 3_600 },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: {
        defaultResource: () => AUDIENCE,
        getResourceServerInfo: (_: unknown, audience: string) => ({
          scope: 'kafka',
          audience,
          accessTokenFormat: 'jwt',
        }),
      },
    },
  })
  server.on('request', provider.callback())

  return {
    url,
    keys,
    /** Options of a storage node that trusts it. */
    args: [
      '--sasl-oauthbearer-jwks-endpoint-url',
      `${url}/jwks`,
      '--sasl-oauthbearer-expected-issuer',
      url,
      '--sasl-oauthbearer-expected-audience',
      AUDIENCE,
    ],
    async tokenOf(client: string, resource = AUDIENCE): Promise<string> {
      const headers = { authorization: `Basic ${btoa(`${client}:${CLIENT_SECRET}`)}` }
      const answer = await fetch(`${url}/token`, {
        method: 'POST',
        headers,
        body: new URLSearchParams({ grant_type: 'client_credentials', resource }),
      })
      return ((await answer.json()) as { access_token: string }).access_token
    },
    close: () => server.close().closeAllConnections(),
  }
}
