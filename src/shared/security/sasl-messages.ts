import { LoginRefused, unescapedName } from './scram.ts'

/** Reads the message of PLAIN (RFC 4616). Throws {@link LoginRefused}. */
export function plainMessage(message: Buffer): { readonly name: string; readonly password: string } {
  const [actsAs, name, password, more] = message.toString().split('\0', 4)
  if (!name || !password || more !== undefined)
    throw new LoginRefused('its message is not of the form of PLAIN')
  if (actsAs !== '' && actsAs !== name) throw new LoginRefused('it wants to act as another user')
  return { name, password }
}

/** Reads the message of OAUTHBEARER (RFC 7628). `actsAs` null: as the subject of the token. Throws {@link LoginRefused}. */
export function bearerMessage(message: Buffer): { readonly token: string; readonly actsAs: string | null } {
  const [header = '', ...fields] = message.toString().split('\x01')
  const head = /^n,(?:a=([^,]+))?,$/.exec(header)
  const tokens = fields.flatMap(field => /^auth=bearer +([\w.~+/=-]+)$/i.exec(field)?.[1] ?? [])
  if (head === null || tokens.length !== 1)
    throw new LoginRefused('its message is not of the form of OAUTHBEARER')
  return { token: tokens[0]!, actsAs: head[1] === undefined ? null : unescapedName(head[1]) }
}
