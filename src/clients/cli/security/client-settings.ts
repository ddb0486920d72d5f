import { hostPort, servedUrl } from 'dmq-wire/base/node-address'
import { shellWord } from 'dmq-wire/base/shell-word'
import type { SecurityView } from '../../../shared/protocol/rest/security-schemas.ts'

export type ClientLogin = {
  readonly brokers: readonly string[]
  readonly protocol: string
  readonly caFile: string | null
  readonly user: string
  readonly secret: string
}

const MECHANISM = 'SCRAM-SHA-512'

/** Returns the addresses of the listener at which clients log in best; null: no listener has SASL. */
export function loginListener({ nodes }: SecurityView): Pick<ClientLogin, 'brokers' | 'protocol'> | null {
  const all = nodes.flatMap(({ listeners }) => listeners)
  const best =
    all.find(({ protocol }) => protocol === 'SASL_SSL') ??
    all.find(({ protocol }) => protocol === 'SASL_PLAINTEXT')
  if (best === undefined) return null
  return {
    protocol: best.protocol,
    brokers: all.filter(({ name }) => name === best.name).map(({ host, port }) => hostPort(host, port)),
  }
}

/** Returns what is to be pasted into the three most used clients. */
export function clientSettings({
  brokers,
  protocol,
  caFile,
  user,
  secret,
}: ClientLogin): Record<'kafkajs' | 'librdkafka' | 'java', string> {
  const hasTls = protocol === 'SASL_SSL'
  const ca = hasTls ? caFile : null
  const text = JSON.stringify
  const ssl = ca === null ? `${hasTls}` : `{ ca: [fs.readFileSync(${text(ca)}, 'utf8')] }`
  const common = [
    `bootstrap.servers=${brokers.join()}`,
    `security.protocol=${protocol}`,
    `sasl.mechanism=${MECHANISM}`,
  ]
  const property = (value: string): string =>
    value
      .replaceAll('\\', '\\\\')
      .replace(/[^ -~]/g, one => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`)
  const jaas = `org.apache.kafka.common.security.scram.ScramLoginModule required username=${text(user)} password="${secret}";`
  return {
    kafkajs: [
      `new Kafka({ brokers: ${text(brokers)}, ssl: ${ssl},`,
      `  sasl: { mechanism: '${MECHANISM.toLowerCase()}', username: ${text(user)}, password: '${secret}' } })`,
    ].join('\n'),
    librdkafka: [
      ...common,
      `sasl.username=${user}`,
      `sasl.password=${secret}`,
      ...(ca === null ? [] : [`ssl.ca.location=${ca}`]),
    ].join('\n'),
    java: [
      ...common,
      `sasl.jaas.config=${property(jaas)}`,
      ...(ca === null ? [] : ['ssl.truststore.type=PEM', `ssl.truststore.location=${property(ca)}`]),
    ].join('\n'),
  }
}

/** Returns the same for the libraries for jobs. They use REST, so they need no listener with SASL. */
export function jobSettings(
  restUrls: readonly string[],
  { caFile, user, secret }: Pick<ClientLogin, 'caFile' | 'user' | 'secret'>,
): Record<'dmqQueue' | 'dmqBullmq', string> {
  const urls = [...new Set(restUrls.map(url => servedUrl(url, caFile !== null)))].sort().join()
  const text = JSON.stringify
  const tls = caFile === null ? '' : `, tls: { ca: fs.readFileSync(${text(caFile)}) }`
  return {
    dmqQueue: `connect({ urls: ${text(urls)},\n  user: ${text(user)}, password: '${secret}'${tls} })`,
    dmqBullmq: [
      `DMQ_URL=${urls}`,
      `DMQ_USER=${shellWord(user)}`,
      `DMQ_PASSWORD=${secret}`,
      ...(caFile === null ? [] : [`DMQ_CA_FILE=${shellWord(caFile)}`]),
    ].join('\n'),
  }
}
