/** Logins for which somebody outside the cluster vouches: another CA than that of `dmq cert`, or an issuer of tokens. */
export const FOREIGN_LOGINS = ['certificate', 'issuer'] as const
export type ForeignLogin = (typeof FOREIGN_LOGINS)[number]

export type NodeKind = 'metadata' | 'storage'
export type NodeName = { readonly kind: NodeKind; readonly id: number }

/** Who sends a request. It comes with every request of Kafka's protocol and of REST, and travels with what a node passes on. */
export type Caller = {
  /** Such as `User:billing`. */
  readonly principal: string
  /** How it has logged in: a mechanism of SASL, `certificate`, `password`, `token`, `issuer`, `node`, or `none`. */
  readonly mechanism: string
  /** The name of a Kafka listener, or `REST`. */
  readonly listener: string
  /** Of its socket. No header changes it, unless a trusted proxy has sent that. */
  readonly address: string
  /** Set if `address` is on the word of a trusted proxy: the address of the socket. */
  readonly proxy?: string
  readonly isEncrypted: boolean
  /** Set if it is a node of the cluster. */
  readonly node?: NodeName
  readonly tokenId?: string
  /** Of a login by password: the version of the secret that it has fitted. */
  readonly credentialsVersion?: number
  /** Of a login by certificate: the SHA-256 of its public key. */
  readonly keyId?: string
  readonly vouchedBy?: ForeignLogin
  /** Roles that an issuer's token gives, beside those of the user. */
  readonly roles?: readonly string[]
  /** Which groups that token has named, in words for the audit log. */
  readonly groupsText?: string
  /** When an issuer's token expires, in epoch milliseconds. */
  readonly expiresAt?: number
  /** Set if a storage node has passed the request on, and so vouches for all of this. Such as `storage-101`. */
  readonly via?: string
}

/** Where a connection comes from. */
export type Origin = Pick<Caller, 'listener' | 'address' | 'proxy' | 'isEncrypted'>

export const USER = 'User:'
export const ROLE = 'Role:'
/** Kafka's principal for a client that has not logged in. */
export const ANONYMOUS = 'User:ANONYMOUS'
export const REST = 'REST'

export function anonymousAt(origin: Origin): Caller {
  return { ...origin, principal: ANONYMOUS, mechanism: 'none' }
}

export function userAt(origin: Origin, name: string, mechanism: string): Caller {
  return { ...origin, principal: `${USER}${name}`, mechanism }
}

export function nodeAt(origin: Origin, node: NodeName): Caller {
  return { ...origin, principal: `Node:${node.kind}-${node.id}`, mechanism: 'node', node }
}

/** Stands for a node itself, and for one that has proved the cluster key on a session. */
export const THE_CLUSTER: Caller = {
  principal: 'Node:cluster',
  mechanism: 'node',
  listener: 'session',
  address: '',
  isEncrypted: false,
}

export function isAnonymous({ mechanism }: Caller): boolean {
  return mechanism === 'none'
}

/** Null: the principal is no user. */
export function userNameOf(principal: string): string | null {
  return principal.startsWith(USER) ? principal.slice(USER.length) : null
}

/** True if nobody else can read what this caller sends and gets. */
export function isPrivate({ isEncrypted, address, proxy }: Origin): boolean {
  return isEncrypted || /^(127\.[\d.]+|::1)$/.test(plainAddress(proxy ?? address))
}

/** Returns an address in one spelling. Java writes IPv6 addresses in full, and a socket that takes both versions prefixes those of IPv4. */
export function plainAddress(address: string): string {
  if (!address.includes(':')) return address
  const v4 = /^::ffff:([\d.]+)$/i.exec(address)
  return v4?.[1] ?? URL.parse(`http://[${address}]`)?.hostname.slice(1, -1) ?? address
}

export function nodeText({ kind, id }: NodeName): string {
  return `${kind} node ${id}`
}
