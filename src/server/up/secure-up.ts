import { existsSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { servedUrl } from 'dmq-wire/base/node-address'
import { requireTextFile } from 'dmq-wire/io/text-file'
import { TLS_FILES } from 'dmq-wire/io/tls/certificates'
import type { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { NodeKind } from 'dmq-wire/security/caller'
import { credentialsFor } from '../../clients/cli/login/credentials.ts'
import { readLogin, saveLogin } from '../../clients/cli/login/login-file.ts'
import { clientSettings } from '../../clients/cli/security/client-settings.ts'
import type { HttpOptions } from '../../shared/io/http-client.ts'
import type { Services } from '../../shared/io/services.ts'
import type { RestClient } from '../../shared/protocol/rest/client/client.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { ADMIN } from '../../shared/security/roles.ts'
import { CERTIFICATE_DAYS } from '../certificates/cert-command.ts'
import { MODE_FILE } from '../security/kept-mode.ts'

/** Files that `dmq up --secure` writes for clients. They go with the cluster. */
export const CLIENT_FILES = ['login.json', 'kafkajs.json', 'kcat.conf', 'client.properties', '.curlrc']

/** True if the cluster in the folder was made by `dmq up --secure`. It stays so, with the flag or without. */
export function wasSecure(folder: string): boolean {
  return existsSync(join(folder, 'metadata-1', MODE_FILE)) && existsSync(tlsDirOf(folder, 'metadata', 1))
}

export function tlsDirOf(folder: string, kind: NodeKind, id: number): string {
  return join(folder, 'certs', `${kind}-${id}`)
}

/** Issues all certificates again at each start, so that none expires. The CA stays. */
export async function makeCertificates(folder: string, services: Services): Promise<void> {
  const { CertificateFolder } = await import('../certificates/certificate-folder.ts')
  const certificates = new CertificateFolder(join(folder, 'certs'))
  for (const kind of ['metadata', 'storage'] as const)
    for (const { id, host } of services[kind])
      await certificates.addNodes(
        { name: `${kind}-${id}`, hosts: [host], nodes: [{ kind, id }] },
        CERTIFICATE_DAYS,
        false,
      )
  await certificates.addClient(ADMIN, CERTIFICATE_DAYS)
}

/** Returns how this process asks its cluster: as its first metadata node. */
export function asNode(folder: string): HttpOptions {
  return credentialsFor(
    { tlsDir: tlsDirOf(folder, 'metadata', 1), clusterKeyFile: join(folder, 'cluster.key'), asNode: true },
    [],
    null,
  ).http
}

/** Makes the user `admin`, unless the folder has its login already, and writes the settings of clients. */
export async function equipAdmin(
  client: RestClient,
  given: string,
  brokers: readonly string[],
): Promise<void> {
  const folder = resolve(given)
  const file = (name: string): string => join(folder, name)
  const password = readLogin(file('login.json'))?.password ?? (await newAdminSecret(client))
  const caFile = file(join('certs', TLS_FILES.ca))
  const bootstrap = client.urls.map(url => servedUrl(url, true)).sort()
  saveLogin(file('login.json'), { bootstrap, user: ADMIN, password, caFile })

  const { librdkafka, java } = clientSettings({
    brokers,
    protocol: 'SASL_SSL',
    caFile,
    user: ADMIN,
    secret: password,
  })
  const sasl = { mechanism: 'scram-sha-512', username: ADMIN, password }
  // curl shows a certificate only with TLS. A password it would send to http:// as well.
  const own = (name: string): string => JSON.stringify(file(join('certs', `user-${ADMIN}`, name)))
  const texts = {
    'kafkajs.json': JSON.stringify({ brokers, ssl: { ca: [requireTextFile(caFile)] }, sasl }, null, 2),
    'kcat.conf': librdkafka,
    'client.properties': java,
    '.curlrc': `location\ncacert = ${own(TLS_FILES.ca)}\ncert = ${own(TLS_FILES.cert)}\nkey = ${own(TLS_FILES.key)}`,
  }
  for (const [name, text] of Object.entries(texts)) writeFileSync(file(name), `${text}\n`, { mode: 0o600 })
}

async function newAdminSecret(client: RestClient): Promise<string> {
  const made = await client
    .call(routes.createUser, { body: { name: ADMIN, roles: [ADMIN] } })
    .catch((error: unknown) => {
      if ((error as RequestFailed).code !== 'USER_ALREADY_EXISTS') throw error
      return client.call(routes.changeUser, {
        params: { user: ADMIN },
        body: { secret: true, addRoles: [ADMIN] },
      })
    })
  return made.secret!
}
