import { FatalError } from 'dmq-wire/base/errors'
import { withHome } from 'dmq-wire/io/text-file'
import { certificatesIn, keyIn } from 'dmq-wire/io/tls/certificate-set'
import { readPem } from 'dmq-wire/io/tls/certificates'

export type LoginSettings = {
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string } | null
  readonly sasl: { readonly mechanism: string; readonly username: string; readonly password: string } | null
}

export const NO_LOGIN: LoginSettings = { tls: null, sasl: null }
const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512']

/** Reads the properties of a Kafka client, by Java's names or librdkafka's. `password` goes before that of the file. Throws {@link FatalError}. */
export function readLoginSettings(file: string, password?: string): LoginSettings {
  const given = parseProperties(readPem(withHome(file)).text)
  const first = (...names: string[]): string | undefined => names.map(name => given.get(name)).find(Boolean)
  const fault = (text: string): FatalError => new FatalError(`${file}: ${text}`)
  if (given.size === 0) throw fault('it has no setting; expected lines such as security.protocol=SASL_SSL')
  const unused = [...given.keys()].find(name => /^(sasl|ssl)\./.test(name))
  if (unused !== undefined && !first('security.protocol'))
    throw fault(`it has ${unused}, which does nothing without a line such as security.protocol=SASL_SSL`)
  const protocol = first('security.protocol')?.toUpperCase() ?? 'PLAINTEXT'
  if (!/^(SASL_)?(SSL|PLAINTEXT)$/.test(protocol))
    throw fault(`security.protocol is ${protocol}; expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL`)

  const pem = (...names: string[]) =>
    first(...names) === undefined ? null : readPem(withHome(first(...names)!))
  const ca = pem('ssl.ca.location', 'ssl.truststore.location')
  const cert = pem('ssl.certificate.location', 'ssl.keystore.location')
  const key = pem('ssl.key.location') ?? cert
  const tls = {
    ...(ca && { ca: certificatesIn(ca).join('') }),
    ...(cert && {
      cert: certificatesIn(cert).join(''),
      key: keyIn(key!).export({ type: 'pkcs8', format: 'pem' }) as string,
    }),
  }
  const settings = { tls: protocol.endsWith('SSL') ? tls : null, sasl: null }
  if (!protocol.startsWith('SASL')) return settings

  const mechanism = first('sasl.mechanism', 'sasl.mechanisms')?.toUpperCase() ?? 'missing'
  if (!MECHANISMS.includes(mechanism))
    throw fault(`sasl.mechanism is ${mechanism}; expected one of ${MECHANISMS.join(', ')}`)
  const part = (name: string): string | undefined =>
    first(`sasl.${name}`) ?? jaasOption(first('sasl.jaas.config') ?? '', name)
  const username = part('username')
  const secret = password || part('password')
  if (!username || !secret)
    throw fault(
      'a login needs sasl.username and sasl.password, or sasl.jaas.config. The password may be in DMQ_SOURCE_PASSWORD',
    )
  return { ...settings, sasl: { mechanism, username, password: secret } }
}

/** Java's own names. In librdkafka's files a backslash is a character like others. */
const OF_JAVA = /^(sasl\.jaas\.config|ssl\.\w+store\.location)$/
const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' }

function parseProperties(text: string): Map<string, string> {
  const found = new Map<string, string>()
  const lines = text.split(/\r\n?|\n/)
  for (let i = 0; i < lines.length; i++) {
    let [, key, value = ''] = /^\s*([\w.]+)(?:\s*[=:]|\s)\s*(.*?)\s*$/.exec(lines[i]!) ?? []
    if (key === undefined) continue
    // As environment variables spell them, too.
    const name = key.toLowerCase().replaceAll('_', '.')
    if (OF_JAVA.test(name)) {
      while (/(?<!\\)(\\\\)*\\$/.test(value)) value = value.slice(0, -1) + (lines[++i]?.trim() ?? '')
      value = value.replaceAll(/\\(?:u([\da-f]{4})|(.))/gi, (_, code?: string, one = '') =>
        code === undefined ? (ESCAPES[one] ?? one) : String.fromCharCode(Number.parseInt(code, 16)),
      )
    }
    found.set(name, value)
  }
  return found
}

/** Returns an option of a JAAS line, in quotes or without. */
function jaasOption(line: string, name: string): string | undefined {
  for (const [, key, , quoted, plain] of line.matchAll(
    /(\w+)\s*=\s*(?:(["'])((?:\\.|(?!\2)[^\\])*)\2|([^\s;]+))/g,
  ))
    if (key === name) return plain ?? quoted!.replaceAll(/\\(.)/g, '$1')
  return undefined
}
