import { FatalError } from 'dmq-wire/base/errors'
import type { PemFiles } from 'dmq-wire/io/tls/certificate-set'
import { CertificateSet } from 'dmq-wire/io/tls/certificate-set'
import { Certificates, readPem, readTlsFolder } from 'dmq-wire/io/tls/certificates'
import type { Clock } from '../../shared/io/clock.ts'
import { isLoopback } from '../../shared/io/ip-address.ts'
import type { Listener } from '../../shared/io/request-server.ts'
import type { TlsAcceptorOptions } from '../../shared/io/tls/tls-acceptor.ts'
import { tlsPolicy } from '../../shared/io/tls/tls-policy.ts'
import type { Mode } from '../../shared/security/mode.ts'
import type { LoginOptions } from '../../storage-node/kafka-api/login/login.ts'
import type { Mechanism } from '../../storage-node/kafka-api/login/mechanisms.ts'
import { MECHANISMS } from '../../storage-node/kafka-api/login/mechanisms.ts'
import type { Log } from '../log/logger.ts'
import type { Options } from '../options/options.ts'
import { OPTIONS } from '../options/options.ts'
import type { NodeSecurity } from '../security/node-security.ts'
import type { KafkaListener } from './kafka-listeners.ts'

const PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const
type Protocol = (typeof PROTOCOLS)[number]

export type SecuredListener = KafkaListener & Pick<Listener, 'tls'> & { readonly protocol: Protocol }

type Parts = { readonly nodeSecurity: NodeSecurity; readonly clock: Clock; readonly log: Log }

/** Gives each listener its protocol, by Kafka's options. Throws {@link FatalError} if they make no sense. */
export async function securedListeners(
  given: readonly KafkaListener[],
  options: Options,
  parts: Parts,
): Promise<{ readonly listeners: readonly SecuredListener[]; readonly login: LoginOptions }> {
  const named = protocolMap(options.protocolMap ?? '')
  const hasCertificate = options.keystore !== null || options.tlsDir !== null
  const protocols = given.map(
    ({ name }) => named.get(name.toUpperCase()) ?? usualProtocol(name, options, hasCertificate, parts.log),
  )
  const certificates = protocols.some(protocol => protocol.endsWith('SSL'))
    ? certificatesOf(options, parts)
    : null

  const listeners = given.map((listener, i): SecuredListener => {
    const protocol = protocols[i]!
    if (!protocol.endsWith('SSL')) return { ...listener, protocol }
    // As in Kafka, the option is not for listeners with SASL.
    const clientAuth =
      protocol === 'SSL' ? ((options.clientAuth ?? 'requested') as TlsAcceptorOptions['clientAuth']) : 'none'
    return {
      ...listener,
      protocol,
      tls: { certificates: certificates!, clientAuth, policy: tlsPolicy(options, false) },
    }
  })
  const withSasl = listeners.filter(({ protocol }) => protocol.startsWith('SASL'))
  const mechanisms = withSasl.length === 0 ? [] : mechanismsOf(options)
  if (mechanisms.includes('OAUTHBEARER')) await requireIssuer(parts.nodeSecurity)
  return {
    listeners,
    login: {
      mechanisms: new Map(withSasl.map(({ name }) => [name, mechanisms])),
      lifetimeMs: options.reauthMs!,
    },
  }
}

function protocolMap(text: string): Map<string, Protocol> {
  const pairs = partsOf(text).map(pair => {
    const [name, given, more] = pair.split(':').map(part => part.trim())
    const protocol = PROTOCOLS.find(one => one === given)
    if (protocol !== undefined && more === undefined) return [name!, protocol] as const
    throw new FatalError(
      `listener.security.protocol.map: expected NAME:PROTOCOL with one of ${PROTOCOLS.join(', ')}, got ${JSON.stringify(pair)}`,
    )
  })
  return new Map(pairs)
}

function partsOf(text: string): string[] {
  return text
    .toUpperCase()
    .split(',')
    .map(part => part.trim())
    .filter(part => part !== '')
}

function usualProtocol(name: string, { secure }: Options, hasCertificate: boolean, log: Log): Protocol {
  const protocol =
    PROTOCOLS.find(one => one === name.toUpperCase()) ?? (secure === 'true' ? 'SASL_SSL' : 'PLAINTEXT')
  if (hasCertificate || !protocol.endsWith('SSL')) return protocol
  // Earlier releases gave names no meaning, and a proxy may have added the TLS.
  log(
    'warn',
    'kafka.open',
    `listener ${name} has neither TLS nor a login, whatever its name: this node has no certificate. Give --tls-dir`,
    { listener: name },
  )
  return 'PLAINTEXT'
}

function mechanismsOf({ saslMechanisms, oauthKeysUrl }: Options): Mechanism[] {
  if (saslMechanisms === null) return MECHANISMS.filter(one => one !== 'OAUTHBEARER' || oauthKeysUrl !== null)
  return partsOf(saslMechanisms).map(given => {
    const mechanism = MECHANISMS.find(one => one === given)
    if (mechanism !== undefined) return mechanism
    throw new FatalError(
      `sasl.enabled.mechanisms: expected some of ${MECHANISMS.join(', ')}, got ${JSON.stringify(given)}`,
    )
  })
}

/** Those of the node, unless clients are to see another one, or have another issuer. */
function certificatesOf(
  { keystore, truststore, tlsDir }: Options,
  { nodeSecurity, clock }: Parts,
): Certificates {
  if (keystore === null && tlsDir === null)
    throw new FatalError(
      'a listener has TLS, and this node has no certificate. Give --tls-dir, or --ssl-keystore-location',
    )
  if (keystore === null && truststore === null) return nodeSecurity.certificates!

  const read = (): PemFiles => {
    const ofNode = tlsDir === null ? null : readTlsFolder(tlsDir)
    const own = keystore === null ? null : readPem(keystore)
    return {
      cert: own ?? ofNode!.cert,
      key: own ?? ofNode!.key,
      ca: truststore === null ? (ofNode?.ca ?? null) : readPem(truststore),
    }
  }
  return nodeSecurity.watch.add(
    'kafka',
    new Certificates(read, files => new CertificateSet(files, clock.epoch(), false)),
  )
}

async function requireIssuer({ loadBearerVerifier }: NodeSecurity): Promise<void> {
  if (loadBearerVerifier === null)
    throw new FatalError(
      `OAUTHBEARER needs all of ${[OPTIONS.oauthKeysUrl, OPTIONS.oauthIssuer, OPTIONS.oauthAudience].map(({ key }) => key).join(', ')}: without one of them, tokens that are meant for others would be good here`,
    )
  await loadBearerVerifier()
}

/** True if the listener takes clients that do not log in, unless the security mode requires that. */
export function needsNoLogin({ protocol, tls }: SecuredListener): boolean {
  return !protocol.startsWith('SASL') && tls?.clientAuth !== 'required'
}

/** Warns of listeners at which other machines may write and read without a login. */
export async function warnOfOpenListeners(
  listeners: readonly SecuredListener[],
  mode: Mode,
  log: Log,
): Promise<void> {
  if (mode.login === 'required') return
  for (const { name, host, port } of listeners.filter(needsNoLogin))
    if ((await isLoopback(host)) === false)
      log(
        'warn',
        'kafka.open',
        `anybody who reaches listener ${name} at ${host}:${port} may write and read all records: nobody has to log in there`,
        {
          listener: name,
          host,
          port,
        },
      )
}
