// The library of certificates needs this to be loaded first.
import 'reflect-metadata'
import {
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  type X509Certificate,
} from 'node:crypto'
import * as x509 from '@peculiar/x509'

const CURVE = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }
const DAY_MS = 24 * 3_600_000
const CA_DAYS = 3_650
/** A certificate is good from a little before it is made: clocks differ. */
const EARLIER_MS = 3_600_000

export type Issuer = { readonly certificate: X509Certificate; readonly key: KeyObject }

export type AltName = { readonly type: 'dns' | 'ip' | 'url'; readonly value: string }
/** Without alternative names it is for a client. */
export type Wish = { readonly commonName: string; readonly altNames: readonly AltName[] }

export function newKey(): KeyObject {
  return generateKeyPairSync('ec', { namedCurve: CURVE.namedCurve }).privateKey
}

export function keyText(key: KeyObject): string {
  return key.export({ type: 'pkcs8', format: 'pem' }) as string
}

/** Returns the certificate of a new CA, in PEM. It issues certificates, and no further CAs. */
export async function newCa(key: KeyObject, now: number): Promise<string> {
  const publicKey = publicKeyOf(key)
  const name = [
    { CN: [`DMQ CA ${new Date(now).toISOString().slice(0, 10)} ${randomBytes(3).toString('hex')}`] },
  ]
  return signed({ subject: name, issuer: name, publicKey, ...validity(now, now + CA_DAYS * DAY_MS) }, key, [
    new x509.BasicConstraintsExtension(true, 0, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
    await x509.SubjectKeyIdentifierExtension.create(publicKey),
  ])
}

/** Returns a certificate for a key, in PEM. It does not outlive its issuer. */
export async function issue(
  issuer: Issuer,
  { commonName, altNames }: Wish,
  key: KeyObject,
  now: number,
  days: number,
): Promise<string> {
  const publicKey = publicKeyOf(key)
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage
  const subject = new x509.Name([{ CN: [{ utf8String: commonName }] }])
  const end = Math.min(now + days * DAY_MS, issuer.certificate.validToDate.getTime())
  const names = { subject, issuer: new x509.X509Certificate(issuer.certificate.toString()).subjectName }
  return signed({ ...names, publicKey, ...validity(now, end) }, issuer.key, [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    new x509.ExtendedKeyUsageExtension(altNames.length === 0 ? [clientAuth] : [serverAuth, clientAuth]),
    ...(altNames.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension([...altNames])]),
    await x509.SubjectKeyIdentifierExtension.create(publicKey),
    await x509.AuthorityKeyIdentifierExtension.create(publicKeyOf(issuer.key)),
  ])
}

function validity(now: number, end: number): { notBefore: Date; notAfter: Date } {
  return { notBefore: new Date(now - EARLIER_MS), notAfter: new Date(end) }
}

function publicKeyOf(key: KeyObject): x509.PublicKey {
  return new x509.PublicKey(createPublicKey(key).export({ type: 'spki', format: 'pem' }) as string)
}

type Content = Pick<
  x509.X509CertificateCreateWithKeyParams,
  'subject' | 'issuer' | 'publicKey' | 'notBefore' | 'notAfter'
>

async function signed(content: Content, key: KeyObject, extensions: x509.Extension[]): Promise<string> {
  const signingKey = await crypto.subtle.importKey(
    'pkcs8',
    key.export({ type: 'pkcs8', format: 'der' }),
    CURVE,
    false,
    ['sign'],
  )
  const certificate = await x509.X509CertificateGenerator.create({
    ...content,
    signingKey,
    signingAlgorithm: CURVE,
    extensions,
  })
  return `${certificate.toString('pem')}\n`
}
