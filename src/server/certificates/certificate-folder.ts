import { randomBytes, type X509Certificate } from 'node:crypto'
import { chmodSync, existsSync, readdirSync } from 'node:fs'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { FatalError } from 'dmq-wire/base/errors'
import { requireTextFile } from 'dmq-wire/io/text-file'
import { certificatesIn, keyIn } from 'dmq-wire/io/tls/certificate-set'
import { readPem, TLS_FILES } from 'dmq-wire/io/tls/certificates'
import type { NodeName } from 'dmq-wire/security/caller'
import { USER } from 'dmq-wire/security/caller'
import { readKeyText } from '../../shared/io/cluster-key-file.ts'
import { nodeDisk } from '../../shared/io/node-disk.ts'
import { nodeUri, parseAltNames, parseCommonName } from '../../shared/security/certificate-names.ts'
import { userNameFault } from '../../shared/security/user.ts'
import { makeIgnoredFolder } from '../git-ignore.ts'
import { holderFolder } from './holder-folder.ts'
import { type AltName, type Issuer, issue, keyText, newCa, newKey, type Wish } from './issuer.ts'

/** Nodes that share one certificate, and the hosts at which they are reached. */
export type Holder = {
  readonly name: string
  readonly hosts: readonly string[]
  readonly nodes: readonly NodeName[]
}

export type Listed = {
  readonly folder: string
  readonly names: readonly string[]
  readonly expiresAt: number
  readonly issuer: string
}

const CA_KEY = 'ca.key'
const CLUSTER_KEY = 'cluster.key'
/** Commands on the machine of a node reach it by these. */
const OWN_MACHINE = ['localhost', '127.0.0.1', '::1']
const ALT_TYPES: Readonly<Record<string, AltName['type']>> = { DNS: 'dns', 'IP Address': 'ip', URI: 'url' }

/** A CA, and below it a folder for each certificate that it has issued. Such a folder is what `--tls-dir` takes. All methods throw {@link FatalError}. */
export class CertificateFolder {
  readonly #path: string
  readonly #now: number

  constructor(path: string, now = Date.now()) {
    this.#path = path
    this.#now = now
  }

  get caFile(): string {
    return join(this.#path, TLS_FILES.ca)
  }

  /** Makes the CA too, if there is none. Returns the folder of the nodes. Without `hasClusterKey` they get the cluster key elsewhere. */
  async addNodes({ name, hosts, nodes }: Holder, days: number, hasClusterKey = true): Promise<string> {
    if (!existsSync(this.caFile)) await this.#addCa([])
    const altNames: AltName[] = [
      ...[...new Set([...hosts, ...OWN_MACHINE])].map(value => ({
        type: isIP(value) === 0 ? ('dns' as const) : ('ip' as const),
        value,
      })),
      ...nodes.map(node => ({ type: 'url' as const, value: nodeUri(node) })),
    ]
    const folder = await this.#issue(
      holderFolder(this.#path, name),
      { commonName: name.slice(0, 64), altNames },
      days,
    )
    if (!hasClusterKey) return folder
    const key = join(this.#path, CLUSTER_KEY)
    if (!existsSync(key)) write(key, `${randomBytes(32).toString('hex')}\n`)
    write(join(folder, CLUSTER_KEY), readKeyText(key))
    return folder
  }

  addClient(user: string, days: number, hasNewKey = false): Promise<string> {
    const fault = userNameFault(user)
    if (fault !== null) throw new FatalError(fault)
    return this.#issue(
      holderFolder(this.#path, `user-${encodeURIComponent(user)}`),
      { commonName: user, altNames: [] },
      days,
      hasNewKey,
    )
  }

  /**
   * Issues every certificate again, with the same names. The key stays, so that only one file changes for a running node. But a
   * new CA signs new keys: a node shows its certificate to everybody, so a stolen key would be as good as before.
   */
  async renew(days: number, hasNewKeys = false): Promise<void> {
    const { certificate: ca } = this.#issuer()
    for (const { name, certificate } of this.#issued()) {
      const altNames = parseAltNames(certificate.subjectAltName ?? '').map(({ type, value }) => ({
        type: ALT_TYPES[type]!,
        value,
      }))
      await this.#issue(
        name,
        { commonName: parseCommonName(certificate.subject) ?? name, altNames },
        days,
        hasNewKeys || !certificate.verify(ca.publicKey),
      )
    }
  }

  /** The first step of a change of the CA: a new one is trusted beside the old, and issues from now on. */
  async beginCaChange(): Promise<void> {
    this.#issuer()
    if (this.#trusted().length > 1)
      throw new FatalError(
        'a change of the CA is under way. End it first: dmq cert renew, then dmq cert drop-old-ca',
      )
    await this.#addCa(this.#trusted())
  }

  /** The last step. */
  dropOldCa(): void {
    const { certificate: ca } = this.#issuer()
    const old = this.#issued().filter(({ certificate }) => !certificate.verify(ca.publicKey))
    if (old.length > 0)
      throw new FatalError(
        `${old.map(({ name }) => name).join(', ')} would not be trusted any more. Run dmq cert renew first`,
      )
    this.#trust([ca.toString()])
  }

  list(): Listed[] {
    this.#trusted()
    return this.#issued().map(({ name, certificate }) => ({
      folder: join(this.#path, name),
      names: certificate.subjectAltName
        ? parseAltNames(certificate.subjectAltName).map(({ value }) => value)
        : [`${USER}${parseCommonName(certificate.subject)}`],
      expiresAt: certificate.validToDate.getTime(),
      issuer: parseCommonName(certificate.issuer) ?? '',
    }))
  }

  #trusted(): X509Certificate[] {
    if (existsSync(this.caFile)) return certificatesIn(readPem(this.caFile))
    throw new FatalError(`${this.#path} has no CA. dmq cert create makes one; --folder names another place`)
  }

  #issuer(): Issuer {
    const trusted = this.#trusted()
    const key = keyIn(readPem(join(this.#path, CA_KEY)))
    const certificate = trusted.find(one => one.checkPrivateKey(key))
    if (certificate === undefined)
      throw new FatalError(`${join(this.#path, CA_KEY)} is the key of no certificate in ${this.caFile}`)
    if (key.asymmetricKeyDetails?.namedCurve !== 'prime256v1')
      throw new FatalError(`${this.caFile} was not made by dmq cert. Issue with the tools of its PKI`)
    return { certificate, key }
  }

  #issued(): { readonly name: string; readonly certificate: X509Certificate }[] {
    const fileOf = (name: string): string => join(this.#path, name, TLS_FILES.cert)
    const names = existsSync(this.#path)
      ? readdirSync(this.#path).filter(name => existsSync(fileOf(name)))
      : []
    return names.sort().map(name => ({ name, certificate: certificatesIn(readPem(fileOf(name)))[0]! }))
  }

  async #addCa(others: readonly X509Certificate[]): Promise<void> {
    const key = newKey()
    const certificate = await newCa(key, this.#now)
    makeIgnoredFolder(this.#path, ['*.key'])
    // If the process ends between the two, the old CA still has its key.
    if (others.length > 0) this.#trust([...others.map(String), certificate])
    write(join(this.#path, CA_KEY), keyText(key))
    if (others.length === 0) this.#trust([certificate])
  }

  #trust(certificates: readonly string[]): void {
    for (const folder of ['', ...this.#issued().map(({ name }) => name)])
      write(join(this.#path, folder, TLS_FILES.ca), certificates.join(''))
  }

  async #issue(name: string, wish: Wish, days: number, hasNewKey = false): Promise<string> {
    const issuer = this.#issuer()
    if (issuer.certificate.validToDate.getTime() <= this.#now)
      throw new FatalError(`the CA in ${this.caFile} has expired. Make a new one: dmq cert new-ca`)
    const folder = join(this.#path, name)
    const keyFile = join(folder, TLS_FILES.key)
    const key = existsSync(keyFile) && !hasNewKey ? keyIn(readPem(keyFile)) : newKey()
    const certificate = await issue(issuer, wish, key, this.#now, days)
    makeIgnoredFolder(this.#path, ['*.key'])
    nodeDisk.makeFolder(folder)
    write(join(folder, TLS_FILES.ca), requireTextFile(this.caFile))
    write(keyFile, keyText(key))
    write(join(folder, TLS_FILES.cert), certificate)
    return folder
  }
}

function write(path: string, text: string): void {
  nodeDisk.replaceFile(path, Buffer.from(text))
  chmodSync(path, 0o600)
}
