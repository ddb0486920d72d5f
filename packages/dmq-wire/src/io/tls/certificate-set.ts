import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { FatalError, lineOf } from '../../base/errors.ts'

/** A text in PEM, and where it is from. */
export type Pem = { readonly text: string; readonly from: string }
/** `cert`: the own certificate, then those of its issuers. `ca`: the issuers that are trusted; null: none is. */
export type PemFiles = { readonly cert: Pem; readonly key: Pem; readonly ca: Pem | null }

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g
const PRIVATE_KEY = /-----BEGIN ([A-Z ]*PRIVATE KEY)-----[\s\S]*?-----END \1-----/
const CHAIN_MAX = 8
const USES = { '1.3.6.1.5.5.7.3.1': 'serverAuth', '1.3.6.1.5.5.7.3.2': 'clientAuth' }

/** A certificate with its key, and the issuers that are trusted. All of it is checked, and none of it changes. */
export class CertificateSet {
  readonly own: X509Certificate
  /** As Node's TLS takes them. `ca` is never left out: Node would then trust every public issuer. */
  readonly options: { readonly cert: string; readonly key: string; readonly ca: string[] }
  /** When the first of the certificates that others check expires, in epoch milliseconds. */
  readonly expiresAt: number
  /** The trusted issuers. One that has issued another in the file is there only to complete its chain. */
  readonly anchors: readonly X509Certificate[]

  /** `isNode`: it is also shown as a client, and its own issuer must be trusted. Throws {@link FatalError}. */
  constructor({ cert, key, ca }: PemFiles, now: number, isNode: boolean) {
    const chain = certificatesIn(cert)
    const trusted = ca === null ? [] : certificatesIn(ca)
    const own = chain[0]!
    const privateKey = keyIn(key)
    this.own = own
    this.anchors = trusted.filter(
      one => !trusted.some(other => isIssuerOf(one, other) && !isIssuerOf(other, other)),
    )
    this.options = {
      cert: chain.join(''),
      key: privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
      ca: trusted.map(String),
    }
    if (!own.checkPrivateKey(privateKey))
      throw new FatalError(`${key.from} is not the key of the certificate in ${cert.from}`)

    const path = pathOf(own, [...chain, ...trusted])
    this.expiresAt = Math.min(...path.map(one => one.validToDate.getTime()))
    for (const one of path) refuseInvalid(one, chain.includes(one) ? cert.from : ca!.from, now)
    refuseUnusable(this.options, cert.from)
    if (!isNode) return

    const root = path.at(-1)!
    if (
      !this.trusts(path) ||
      !trusted.some(one => one.fingerprint256 === root.fingerprint256) ||
      !isIssuerOf(root, root)
    )
      throw new FatalError(
        `the certificate in ${cert.from} is not from an issuer in ${ca?.from}. That file needs the issuer, and all above it up to the root`,
      )
    const lacking = Object.entries(USES).find(([id]) => own.keyUsage?.includes(id) === false)
    if (lacking !== undefined)
      throw new FatalError(
        `the certificate in ${cert.from} lacks the extended key usage ${lacking[1]}; a node needs serverAuth and clientAuth`,
      )
  }

  /** True if the first certificate comes from a trusted issuer, by way of the others. */
  trusts(chain: readonly X509Certificate[]): boolean {
    return pathOf(chain[0]!, chain).some(one => this.anchors.some(anchor => isIssuerOf(anchor, one)))
  }
}

/** Returns the certificates of a text. Lines around them, as many tools write them, do no harm. Throws {@link FatalError}. */
export function certificatesIn({ text, from }: Pem): X509Certificate[] {
  const blocks = text.match(CERTIFICATE) ?? []
  if (blocks.length === 0 || blocks.length < text.split('BEGIN CERTIFICATE-').length - 1)
    throw new FatalError(
      `${from} has no whole certificate in PEM, which begins with -----BEGIN CERTIFICATE-----${conversionOf(from)}`,
    )
  try {
    return blocks.map(block => new X509Certificate(tidied(block)))
  } catch (error) {
    throw new FatalError(`${from} has a damaged certificate (${lineOf(error)})`)
  }
}

/** Those who come from Kafka have Java's stores. */
function conversionOf(path: string): string {
  if (/\.(p12|pfx|pkcs12)$/i.test(path))
    return `. Convert PKCS #12: openssl pkcs12 -nodes -in ${path} -out store.pem`
  return /\.jks$/i.test(path)
    ? `. Convert JKS: keytool -importkeystore -srckeystore ${path} -destkeystore store.p12, then openssl pkcs12 -nodes -in store.p12 -out store.pem`
    : ''
}

/** Throws {@link FatalError}. */
export function keyIn({ text, from }: Pem): KeyObject {
  const [block] = PRIVATE_KEY.exec(text) ?? []
  if (block === undefined)
    throw new FatalError(`${from} has no private key in PEM, which begins with -----BEGIN PRIVATE KEY-----`)
  if (block.includes('ENCRYPTED'))
    throw new FatalError(`the key in ${from} has a passphrase. Remove it: openssl pkey -in ${from}`)
  try {
    return createPrivateKey(tidied(block))
  } catch {
    throw new FatalError(`${from} has a damaged private key`)
  }
}

/** A block that was pasted from YAML is indented. */
function tidied(block: string): string {
  return `${block.split(/\s*[\r\n]\s*/).join('\n')}\n`
}

function isIssuerOf(issuer: X509Certificate, issued: X509Certificate): boolean {
  return issuer.ca && issued.checkIssued(issuer) && issued.verify(issuer.publicKey)
}

/** Returns the certificate, its issuer, the issuer of that, and so on, as far as they are among `others`. */
function pathOf(first: X509Certificate, others: readonly X509Certificate[]): X509Certificate[] {
  const path = [first]
  for (let last = first; path.length < CHAIN_MAX && !isIssuerOf(last, last); path.push(last)) {
    // An issuer that was renewed with its old key may be there twice.
    const [issuer] = others
      .filter(one => isIssuerOf(one, last))
      .sort((a, b) => +b.validToDate - +a.validToDate)
    if (issuer === undefined) break
    last = issuer
  }
  return path
}

/** OpenSSL has rules of its own. A renewal that breaks them must fail before any port has taken it. */
function refuseUnusable(options: CertificateSet['options'], from: string): void {
  try {
    createSecureContext(options)
  } catch (error) {
    throw new FatalError(
      `OpenSSL refuses the certificate in ${from} (${(error as { reason?: string }).reason ?? lineOf(error)}). Use an elliptic curve or RSA of 2,048 bits or more, and SHA-256 or better`,
    )
  }
}

function refuseInvalid(
  { subject, validFromDate, validToDate }: X509Certificate,
  from: string,
  now: number,
): void {
  const what = `the certificate ${(subject ?? '').replaceAll('\n', ',')} in ${from}`
  if (validToDate.getTime() <= now)
    throw new FatalError(
      `${what} has expired at ${validToDate.toISOString()}. Renew it: dmq cert renew, or at your PKI`,
    )
  if (validFromDate.getTime() > now)
    throw new FatalError(
      `${what} is valid from ${validFromDate.toISOString()} on. Is the clock of this machine right?`,
    )
}
