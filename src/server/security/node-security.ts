import { isIP } from 'node:net'
import { FatalError, lineOf } from 'dmq-wire/base/errors'
import type { PemFiles } from 'dmq-wire/io/tls/certificate-set'
import { CertificateSet } from 'dmq-wire/io/tls/certificate-set'
import { Certificates, readTlsFolder } from 'dmq-wire/io/tls/certificates'
import type { NodeName } from 'dmq-wire/security/caller'
import { nodeText } from 'dmq-wire/security/caller'
import type { HttpOptions } from '../../shared/io/http-client.ts'
import { isLoopback } from '../../shared/io/ip-address.ts'
import type { Dial } from '../../shared/io/tls/node-dialer.ts'
import { nodeDialer } from '../../shared/io/tls/node-dialer.ts'
import { namesOf } from '../../shared/io/tls/peer.ts'
import type { World } from '../../shared/io/world.ts'
import { EVENTS_ARE_AUDITED, supports } from '../../shared/metadata/features.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { topicOfQueue } from '../../shared/metadata/subscriptions.ts'
import type { CertificateView } from '../../shared/protocol/rest/security-schemas.ts'
import type { AuditLine } from '../../shared/security/audit.ts'
import type { PrincipalMapper } from '../../shared/security/certificate-names.ts'
import {
  namesNode,
  nodesIn,
  nodeUri,
  parseCommonName,
  principalMapper,
} from '../../shared/security/certificate-names.ts'
import { modeText } from '../../shared/security/mode.ts'
import { claimsOf, type ProcessClaim } from '../../shared/security/node-claim.ts'
import { Security } from '../../shared/security/security.ts'
import type { SecurityTable } from '../../shared/security/security-table.ts'
import { parseTrustedProxies } from '../../shared/security/trusted-proxies.ts'
import type { Log } from '../log/logger.ts'
import type { NodeSetup } from '../node-setup.ts'
import type { Options } from '../options/options.ts'
import { CertificateWatch } from './certificate-watch.ts'
import { bearerLoader } from './issuer-options.ts'
import { KeptMode } from './kept-mode.ts'

/** Certificates, logins and rights of one node, of either kind. */
export class NodeSecurity {
  readonly security: Security
  readonly watch: CertificateWatch
  /** Null: the node has none. */
  readonly certificates: Certificates | null
  /** For streams to other nodes; null: plain connections. */
  readonly dial: Dial | null
  /** Null: the node takes no tokens of an issuer. */
  readonly loadBearerVerifier: ReturnType<typeof bearerLoader>
  readonly #setup: NodeSetup
  readonly #kept: KeptMode
  readonly #image: () => Image
  readonly #isInsecure: boolean
  /** An address beyond loopback at which this node asks for a login only if the security mode does. */
  #exposedAt: string | null = null
  #toldMode = ''

  /** Throws {@link FatalError} if the options or the certificates do not allow a start. */
  constructor(
    options: Options,
    setup: NodeSetup,
    { disk, clock }: Pick<World, 'disk' | 'clock'>,
    image: () => Image,
  ) {
    const { self, identity, key, log, folder } = setup
    const node = { kind: identity.kind, id: self.id }
    const table = (): SecurityTable => image().security
    const { tlsDir } = options
    if (options.secure === 'true' && tlsDir === null)
      throw new FatalError(
        '--secure needs certificates. Make them with dmq cert create, and name the folder of this node with --tls-dir',
      )

    this.#setup = setup
    this.#image = image
    this.#isInsecure = options.insecure === 'true'
    this.#kept = new KeptMode(disk, folder, table, options.secure === 'true')
    this.watch = new CertificateWatch(clock, log)
    const load = bearerLoader(options, log)
    this.loadBearerVerifier = load
    this.security = new Security({
      table,
      topicOfQueue: queue => topicOfQueue(image(), queue),
      clock,
      mode: () => this.#kept.mode,
      tell: auditLogger(log),
      auditLog: {
        node: `${node.kind}-${node.id}`,
        exists: () => supports(image().cluster, EVENTS_ARE_AUDITED),
      },
      userOfCertificate: mapperOf(options),
      takesForeignCertificates: takesForeignCertificates(options),
      verifyBearer: load === null ? undefined : async token => (await load())(token),
      trustedProxies: trustedProxiesOf(options),
      seedOf: name => key.prove('decoy', name),
    })

    const check = (files: PemFiles): CertificateSet =>
      ofNode(new CertificateSet(files, clock.epoch(), true), files, node, self.host)
    const certificates = tlsDir === null ? null : new Certificates(() => readTlsFolder(tlsDir), check)
    this.certificates = certificates && this.watch.add('node', certificates)
    this.dial =
      certificates &&
      nodeDialer({
        certificates,
        isExpected: (names, { kind, id }) => namesNode(names, kind, id),
        mayBePlain: () => this.security.mode.tls !== 'required',
      })
    this.refuseUnfitStart()
  }

  /** Returns the options for requests to other nodes. */
  httpOptions(processOf: () => ProcessClaim): HttpOptions {
    const { self, identity, key } = this.#setup
    const identify = claimsOf({ kind: identity.kind, id: self.id }, key, processOf)
    return { dial: this.dial, identify, hasPoolPerRoute: true }
  }

  /** Throws {@link FatalError}. To be called again when the metadata on the disk is read. */
  refuseUnfitStart(): void {
    if (this.security.mode.tls === 'required' && this.certificates === null)
      throw new FatalError(
        'this cluster requires TLS, and this node has no certificate. Name its folder with --tls-dir; dmq cert create makes one',
      )
    if (this.#kept.isByOption && this.#image().topicCount > 0)
      throw new FatalError(
        `--secure is for new clusters, and ${this.#setup.folder} is of an open one: its clients would be cut off. Start with --insecure in its place, and take the steps of docs/operating/securing.md`,
      )
    if (this.#exposedAt !== null && this.security.mode.login !== 'required' && !this.#isInsecure)
      throw new FatalError(
        `${this.#exposedAt} is not on the loopback interface, and this cluster requires no login: anybody who reaches it could read and delete everything. ` +
          'Start a new cluster with --secure and --tls-dir, which dmq cert create makes; docs/operating/securing.md has the steps for one that exists. On a private network, --insecure goes without',
      )
  }

  /** To be called before the node listens at these addresses. Throws {@link FatalError} if that would let anybody in. */
  async admitAddresses(hosts: readonly string[]): Promise<void> {
    for (const host of hosts) if ((await isLoopback(host)) !== true) this.#exposedAt ??= host
    this.refuseUnfitStart()
  }

  /** True if the metadata has an older mode than this node, or none. */
  get isAheadOfMetadata(): boolean {
    return this.security.mode !== this.security.table.mode
  }

  /** `isCurrent`: the node has caught up with the controller. */
  metadataChanged(isCurrent = false): void {
    const { log } = this.#setup
    this.security.review()
    let fault = ''
    try {
      this.#kept.keep()
    } catch (error) {
      fault = `the security mode cannot be written to the disk: ${lineOf(error)}`
    }
    if (isCurrent && this.isAheadOfMetadata && !this.#kept.isByOption)
      fault = `the metadata has an older security mode than this node has seen. Was it restored? Here ${modeText(this.security.mode)}, until dmq security set says otherwise`
    if (fault !== '' && fault !== this.#toldMode) log('error', 'security.kept', fault)
    this.#toldMode = fault
  }

  get certificate(): CertificateView | null {
    if (this.certificates === null) return null
    const { own, expiresAt, anchors } = this.certificates.current
    const nameOf = (subject = ''): string => parseCommonName(subject) ?? subject.replaceAll('\n', ',')
    return { expiresAt, issuer: nameOf(own.issuer), trusted: anchors.map(({ subject }) => nameOf(subject)) }
  }

  /** Warns if other machines reach the REST API of a cluster that lets everybody in. */
  async warnIfOpen(host: string): Promise<void> {
    if ((await isLoopback(host)) !== false || this.security.mode.login === 'required') return
    const text = `anybody who reaches this node at ${host} may use its REST API without a login. See docs/operating/securing.md`
    this.#setup.log('warn', 'security.open', text, { host })
  }
}

function ofNode(set: CertificateSet, { cert }: PemFiles, node: NodeName, host: string): CertificateSet {
  const names = namesOf(set.own)
  if (!namesNode(names, node.kind, node.id)) {
    const named = nodesIn(names).map(nodeText).join(', ') || 'no node'
    throw new FatalError(
      `${cert.from} names ${named}, and this is ${nodeText(node)}. Its certificate needs the URI ${nodeUri(node)} among its alternative names`,
    )
  }
  if ((isIP(host) === 0 ? set.own.checkHost(host) : set.own.checkIP(host)) === undefined)
    throw new FatalError(
      `${cert.from} is not for ${host}, the host at which others reach this node. It has: ${names.altNames}`,
    )
  return set
}

/** A company's CA signs for many teams. Only options that are about the certificates of clients say that they are meant to log in. */
function takesForeignCertificates({ clientAuth, truststore, principalMappingRules }: Options): boolean {
  return clientAuth === null ? truststore !== null || principalMappingRules !== null : clientAuth !== 'none'
}

function mapperOf({ principalMappingRules }: Options): PrincipalMapper {
  try {
    return principalMapper(principalMappingRules)
  } catch (error) {
    throw new FatalError(`ssl.principal.mapping.rules: ${lineOf(error)}`)
  }
}

function trustedProxiesOf({ trustedProxies }: Options): string[] {
  try {
    return parseTrustedProxies(trustedProxies ?? '')
  } catch (error) {
    throw new FatalError(`server.trusted-proxies: ${lineOf(error)}`)
  }
}

function auditLogger(log: Log): (line: AuditLine) => void {
  return ({ kind, text, fields, untold }) =>
    log(
      kind === 'login' || kind === 'change' ? 'info' : 'warn',
      `audit.${kind}`,
      untold === 0 ? text : `${text} (and ${untold} more of this kind since the last line)`,
      { ...fields, untold },
    )
}
