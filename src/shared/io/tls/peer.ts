import { createHash, X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls'

/** The names in a certificate that comes from a trusted issuer. */
export type PeerNames = { readonly subject: string; readonly altNames: string }

/** `keyId`: see {@link keyIdOf}. `isOwn`: a CA of `dmq cert` has signed it. */
export type Peer = PeerNames & { readonly keyId: string; readonly isOwn: boolean }

/** The subject of every CA that `dmq cert` makes. */
const OWN_CA = /^CN=DMQ CA \d{4}-\d\d-\d\d [\da-f]{6}$/
const CHAIN_MAX = 8
const peers = new WeakMap<Socket, Peer>()

/** Returns the SHA-256 of a certificate's public key, in hex. */
export function keyIdOf({ publicKey }: X509Certificate): string {
  return createHash('sha256')
    .update(publicKey.export({ type: 'spki', format: 'der' }))
    .digest('hex')
}

export function namesOf({ subject = '', subjectAltName = '' }: X509Certificate): PeerNames {
  return { subject, altNames: subjectAltName }
}

/** Returns the certificates that the other side has shown, its own first. */
export function chainOf(socket: TLSSocket): X509Certificate[] {
  const chain: X509Certificate[] = []
  let one: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true)
  while (one?.raw !== undefined && chain.length < CHAIN_MAX) {
    chain.push(new X509Certificate(one.raw))
    one = one.issuerCertificate === one ? undefined : one.issuerCertificate
  }
  return chain
}

/** Notes who is at the other end. It is read once, at the handshake, and nothing that comes later changes it. */
export function notePeer(
  socket: Socket,
  certificate: X509Certificate,
  anchors: readonly X509Certificate[],
): void {
  // Another CA could give that name to an intermediate, so only the signature of a trusted one counts.
  const isOwn = anchors.some(ca => OWN_CA.test(ca.subject) && certificate.verify(ca.publicKey))
  peers.set(socket, { ...namesOf(certificate), keyId: keyIdOf(certificate), isOwn })
}

/** Null: the other side has shown no trusted certificate. */
export function peerOf(socket: Socket): Peer | null {
  return peers.get(socket) ?? null
}

export function isEncrypted(socket: Socket): boolean {
  return 'encrypted' in socket
}
