import { getCiphers, type SecureContextOptions } from 'node:tls'
import { FatalError } from 'dmq-wire/base/errors'

const VERSIONS = ['TLSv1.2', 'TLSv1.3'] as const
/** Old configurations still list these. Like Java, DMQ leaves them off. */
const RETIRED_VERSIONS = ['TLSv1', 'TLSv1.1']
const SUITES_OF_1_3 = ['TLS_AES_256_GCM_SHA384', 'TLS_AES_128_GCM_SHA256', 'TLS_CHACHA20_POLY1305_SHA256']
/** All have forward secrecy and authenticated encryption. */
const SUITES_OF_1_2 = ['ECDSA', 'RSA'].flatMap(key =>
  ['AES256-GCM-SHA384', 'AES128-GCM-SHA256', 'CHACHA20-POLY1305'].map(cipher => `ECDHE-${key}-${cipher}`),
)

/** The versions and cipher suites that a port accepts, as Node's TLS takes them. */
export type TlsPolicy = Pick<SecureContextOptions, 'minVersion' | 'maxVersion' | 'ciphers' | 'dhparam'>

/** Kafka's `ssl.enabled.protocols` and `ssl.cipher.suites`; null: the default. */
export type TlsChoice = { readonly tlsVersions: string | null; readonly cipherSuites: string | null }

/** `isForNodes`: other nodes connect to the port as well, always with TLS 1.3. Throws {@link FatalError}. */
export function tlsPolicy({ tlsVersions, cipherSuites }: TlsChoice, isForNodes: boolean): TlsPolicy {
  const enabled = parseVersions(tlsVersions)
  const given = namesIn(cipherSuites).map(openSslName)
  const suites = given.length === 0 ? [...SUITES_OF_1_3, ...SUITES_OF_1_2] : given
  const usable = suites.filter(suite => enabled.includes(versionOf(suite)))
  if (usable.length === 0)
    throw new FatalError(
      `ssl.cipher.suites has no suite for ${enabled.join(' or ')} of ssl.enabled.protocols, so no client could connect. Add one, or leave the option out`,
    )

  if (isForNodes && !usable.some(suite => versionOf(suite) === 'TLSv1.3')) usable.push(...SUITES_OF_1_3)
  const versions = VERSIONS.filter(version => usable.some(suite => versionOf(suite) === version))
  return { minVersion: versions[0], maxVersion: versions.at(-1), ciphers: usable.join(':'), dhparam: 'auto' }
}

function parseVersions(text: string | null): readonly string[] {
  const given = namesIn(text)
  if (given.length === 0) return VERSIONS
  const enabled = VERSIONS.filter(version => given.includes(version))
  if (enabled.length > 0 && given.every(one => [...VERSIONS, ...RETIRED_VERSIONS].includes(one)))
    return enabled
  throw new FatalError(
    `ssl.enabled.protocols: expected TLSv1.2, TLSv1.3 or both, got ${JSON.stringify(text)}`,
  )
}

function namesIn(text: string | null): string[] {
  return (text ?? '').split(/[\s,]+/).filter(name => name !== '')
}

function versionOf(suite: string): string {
  return suite.startsWith('TLS_') ? 'TLSv1.3' : 'TLSv1.2'
}

/** Takes a suite by its standard name, as Java has it, or by OpenSSL's. */
function openSslName(given: string): string {
  const name = given.includes('_WITH_')
    ? given
        .replace(/^TLS_(RSA_WITH_)?/, '')
        .replace(/_WITH|_CBC|(?<=POLY1305)_SHA256/g, '')
        .replace('AES_', 'AES')
        .replaceAll('_', '-')
    : given
  // Node does not list the suites with DHE. It has the same as with ECDHE.
  const listed = name.replace(/^DHE-RSA/, 'ECDHE-RSA').toLowerCase()
  if (name === name.toUpperCase() && getCiphers().includes(listed)) return name
  throw new FatalError(
    `ssl.cipher.suites: expected suites such as TLS_AES_256_GCM_SHA384 or TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, got ${JSON.stringify(given)}, which OpenSSL does not offer`,
  )
}
