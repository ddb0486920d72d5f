import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { Acl, Operation, ResourceType } from 'dmq-wire/security/acl'
import { CLUSTER_NAME, OPERATIONS } from 'dmq-wire/security/acl'
import { USER } from 'dmq-wire/security/caller'
import { clusterClient } from '../clients/cli/cluster-client.ts'
import type { ClusterKey } from '../shared/io/cluster-key.ts'
import { HttpClient } from '../shared/io/http-client.ts'
import * as routes from '../shared/protocol/rest/routes.ts'
import { allowing, applicationAcls } from '../shared/security/application-acls.ts'
import { claimsOf } from '../shared/security/node-claim.ts'
import { credentialsOf } from '../shared/security/passwords.ts'
import { KAFKA_LISTENER } from '../storage-node/broker/listener.ts'
import type { AclOptions, ClusterOptions, SecurityOptions } from './types.ts'
import { PATIENCE_MS } from './until.ts'
import { usersOf } from './users.ts'

/** Returns the flags of brokers whose clients have to log in. */
export function saslFlags(security: SecurityOptions | undefined): Record<string, string> {
  return security === undefined
    ? {}
    : { 'listener-security-protocol-map': `${KAFKA_LISTENER}:SASL_PLAINTEXT` }
}

/** Returns the header with which the test's own requests count as those of a node. */
export function claimsFor(key: ClusterKey): ReturnType<typeof claimsOf> {
  return claimsOf({ kind: 'metadata', id: 0 }, key)
}

/** Makes the users, and has the cluster refuse everybody else. Resolves with the version of the metadata that has all this. */
export async function secure(
  urls: readonly string[],
  key: ClusterKey,
  security: SecurityOptions,
  queues: ClusterOptions['queues'] = {},
): Promise<number> {
  const topicsOfQueues = new Map(
    Object.entries(queues).map(([name, { topic = name }]) => [name, topic || queueLogNameOf(name)]),
  )
  const http = new HttpClient({ identify: claimsFor(key) })
  const client = clusterClient(urls, PATIENCE_MS, http)
  try {
    for (const [name, { password, roles = [], acls: more = [], ...application }] of usersOf(security)) {
      const principal = `${USER}${name}`
      const acls = [
        ...applicationAcls(principal, { ...application, topicsOfQueues }),
        ...more.map(rule => aclOfRule(principal, rule)),
      ]
      await client.call(routes.createUser, { body: { name, secret: false, roles, acls } })
      // As verifiers, since a test may want a password that is too short for people.
      await client.call(routes.changeScram, {
        body: { name, credentials: await credentialsOf(password, { forScram: true, isChosen: false }) },
      })
    }
    await client.call(routes.changeSecurity, { body: { login: 'required', rights: 'enforced', force: true } })
    return (await client.call(routes.listUsers, { query: { consistency: 'linearizable' } })).version
  } finally {
    http.close()
  }
}

function aclOfRule(
  principal: string,
  { operation, topic, group, transactionalId, cluster, deny }: AclOptions,
): Acl {
  const named = Object.entries({
    TOPIC: topic,
    GROUP: group,
    TRANSACTIONAL_ID: transactionalId,
    CLUSTER: cluster ? CLUSTER_NAME : undefined,
  })
  const [resource, other] = named.filter(([, name]) => name !== undefined)
  if (resource === undefined || other !== undefined)
    throw new Error('a rule has one of topic, group, transactionalId and cluster')
  if (!Object.hasOwn(OPERATIONS, operation))
    throw new Error(`operation is ${operation}; expected one of ${Object.keys(OPERATIONS).join(', ')}`)
  return {
    ...allowing(principal, operation as Operation, resource[0] as ResourceType, resource[1]!),
    permission: deny ? 'DENY' : 'ALLOW',
  }
}
