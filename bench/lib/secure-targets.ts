import { pbkdf2Sync, randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { OPERATIONS, PATTERN_TYPES, PERMISSIONS, RESOURCE_TYPES } from 'dmq-wire/security/acl'
import { CertificateFolder } from '../../src/server/certificates/certificate-folder.ts'
import { alterUserScramCredentials, createAcls } from '../../test/harness/kafka/apis.ts'
import { Link } from '../../test/harness/kafka/link.ts'
import { RawClient } from '../../test/harness/kafka/raw-client.ts'
import { logIn } from '../../test/harness/kafka/sasl-client.ts'
import { until } from '../../test/harness/until.ts'
import { request } from './servers.ts'

export const SECURE_TITLE = 'TLS, SCRAM and 10,000 ACLs'
const ACLS = 10_000
/** All nodes apply a change at once, on the same cores. A larger one can outlast the election timeout. */
const ACLS_AT_ONCE = 1_000
const USER = { mechanism: 'SCRAM-SHA-256', username: 'bench', password: randomBytes(16).toString('hex') }
const HOST = '127.0.0.1'

/** Makes the brokers of DMQ and Kafka secure in the same way: TLS between them and to clients, and a login and rules for clients. */
export class Securing {
  readonly #folder: string
  readonly #ca: Buffer

  static async prepare(folder: string, brokerIds: readonly number[]): Promise<Securing> {
    const nodes = brokerIds.map(id => ({ kind: 'storage', id }) as const)
    return new Securing(
      resolve(await new CertificateFolder(folder).addNodes({ name: 'brokers', hosts: [], nodes }, 1, false)),
    )
  }

  private constructor(folder: string) {
    const read = (name: string): Buffer => readFileSync(join(folder, name))
    writeFileSync(join(folder, 'keystore.pem'), Buffer.concat([read('tls.key'), read('tls.crt')]))
    this.#folder = folder
    this.#ca = read('ca.crt')
  }

  /** `plain`: a port for the tools that make users and topics. */
  dmqArguments(plain: number, secure: number): string[] {
    return [
      '--tls-dir',
      this.#folder,
      '--listeners',
      `PLAINTEXT://${HOST}:${plain},SASL_SSL://${HOST}:${secure}`,
    ]
  }

  kafkaListeners(secure: number, between: number): string[] {
    return [`SASL_SSL://${HOST}:${secure}`, `SSL://${HOST}:${between}`]
  }

  get kafkaLines(): string[] {
    return [
      'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL',
      'inter.broker.listener.name=SSL',
      ...['keystore', 'truststore'].map(store => `ssl.${store}.type=PEM`),
      `ssl.keystore.location=${join(this.#folder, 'keystore.pem')}`,
      `ssl.truststore.location=${join(this.#folder, 'ca.crt')}`,
      `sasl.enabled.mechanisms=${USER.mechanism}`,
      'listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;',
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:ANONYMOUS',
    ]
  }

  /** `base`: that of the controller's API. */
  async secureDmq(base: string, ports: readonly number[]): Promise<void> {
    const send = async (method: string, path: string, body: object, login = ''): Promise<void> => {
      const { status, body: answer } = await request(method, `${base}/security${path}`, body, login)
      if (status === 0 || status >= 300) throw new Error(`${path}: ${JSON.stringify(answer)}`)
    }
    const acls = rules().map(({ isPrefix, ...rule }) => ({
      ...rule,
      permission: 'ALLOW',
      resourceType: 'TOPIC',
      patternType: isPrefix ? 'PREFIXED' : 'LITERAL',
    }))
    for (let i = 0; i < ACLS; i += ACLS_AT_ONCE)
      await send('POST', '/acls', { acls: acls.slice(i, i + ACLS_AT_ONCE) })
    await send('POST', '/users', { name: USER.username, password: USER.password, scram: true })
    await send('POST', '/users', { name: 'admin', password: USER.password, roles: ['admin'] })
    await send('PATCH', '', { rights: 'enforced', force: true }, `admin:${USER.password}`)
    await this.#logInAt(ports)
  }

  async secureKafka(plain: number, ports: readonly number[]): Promise<void> {
    const client = await RawClient.connect(plain)
    const creations = rules().map(({ isPrefix, operation, ...rule }) => ({
      ...rule,
      operation: OPERATIONS[operation],
      permissionType: PERMISSIONS.ALLOW,
      resourceType: RESOURCE_TYPES.TOPIC,
      patternType: PATTERN_TYPES[isPrefix ? 'PREFIXED' : 'LITERAL'],
    }))
    for (let i = 0; i < ACLS; i += ACLS_AT_ONCE)
      await client.ask(createAcls, 3, { creations: creations.slice(i, i + ACLS_AT_ONCE) })
    const salt = randomBytes(16)
    const saltedPassword = pbkdf2Sync(USER.password, salt, 4_096, 32, 'sha256')
    const upsertions = [{ name: USER.username, mechanism: 1, iterations: 4_096, salt, saltedPassword }]
    await client.ask(alterUserScramCredentials, 0, { deletions: [], upsertions })
    client.close()
    await this.#logInAt(ports)
  }

  async #logInAt(ports: readonly number[]): Promise<void> {
    for (const port of ports) {
      Link.logins.set(port, { ca: this.#ca, user: USER })
      await until('the user is known', async () => {
        const client = await RawClient.connect(port, { ca: this.#ca })
        const { errorCode } = await logIn(client, USER).finally(() => client.close())
        return errorCode === 0 || null
      })
    }
  }
}

/** A tenth are those of the user under load. Half of all are prefixes. */
function rules() {
  return Array.from({ length: ACLS }, (_, i) => ({
    principal: i < ACLS / 10 ? `User:${USER.username}` : `User:other-${i % 100}`,
    host: '*',
    operation: i % 2 === 0 ? ('READ' as const) : ('WRITE' as const),
    resourceName: i < 2 ? 'bench' : `bench-${i}`,
    isPrefix: i % 4 < 2,
  }))
}
