import { X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls'

/** The names in a certificate that comes from a trusted issuer. */
export type PeerNames = { readonly subject: string; readonly altNames: string }

const CHAIN_MAX = 8
const peers = new WeakMap<Socket, PeerNames>()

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
export function notePeer(socket: Socket, certificate: X509Certificate): void {
  peers.set(socket, namesOf(certificate))
}

/** Null: the other side has shown no trusted certificate. */
export function peerOf(socket: Socket): PeerNames | null {
  return peers.get(socket) ?? null
}

export function isEncrypted(socket: Socket): boolean {
  return 'encrypted' in socket
}
