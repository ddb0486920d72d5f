// The options of `dmqBackend`, from environment variables.

import { clusterIn, type Environment, loginIn, parseAddresses } from 'dmq-wire/base/client-variables'
import { nodeUrl, servedUrl } from 'dmq-wire/base/node-address'
import { clientTlsOf } from 'dmq-wire/io/tls/client-tls'
import { checked, invalid, shown, textOf } from '../../../dmq-queue/src/internal.ts'
import type { BackendOptions, NewQueueSettings } from '../types.ts'

const EXAMPLE = 'http://localhost:9091'

export function optionsIn(env: Environment): BackendOptions {
  try {
    const { caFile, tls } = clientTlsOf(clusterIn(env))
    return {
      // As with `dmq`, a CA asks for TLS, whatever the addresses begin with.
      urls: urlsIn(env).map(url => servedUrl(url, caFile !== null)),
      ...loginIn(env),
      ...(env.DMQ_ALLOW_CLEARTEXT_LOGIN === 'true' && { allowCleartextLogin: true }),
      ...(caFile !== null && { tls }),
      newQueues: newQueuesIn(env),
    }
  } catch (error) {
    throw invalid(`dmq-bullmq/register: ${textOf(error)}`)
  }
}

/** Returns the variables that a process needs to find the cluster, and that give it no permission. */
export function withoutLogin(env: Environment): Environment {
  const names = ['DMQ_URL', 'DMQ_BOOTSTRAP', 'DMQ_CA_FILE', 'DMQ_NEW_QUEUES']
  return Object.fromEntries(names.filter(name => env[name]).map(name => [name, env[name]]))
}

function urlsIn(env: Environment): string[] {
  const list = env.DMQ_URL || clusterIn(env).bootstrap
  if (list === undefined)
    throw invalid(
      `neither DMQ_URL nor DMQ_BOOTSTRAP is set. Set one to the address of the cluster, such as DMQ_URL=${EXAMPLE}. A file .env must be read before, as by node --env-file=.env`,
    )
  const name = env.DMQ_URL ? 'DMQ_URL' : 'DMQ_BOOTSTRAP'
  if (list.includes('@')) throw invalid(`${name} has a login in it; give that as DMQ_USER and DMQ_PASSWORD`)
  return parseAddresses(list).map(text => {
    const url = nodeUrl(text)
    if (url !== null) return url
    throw invalid(
      `${name} has ${shown(text)}; expected the REST addresses of nodes, such as ${EXAMPLE}, with commas`,
    )
  })
}

function newQueuesIn({ DMQ_NEW_QUEUES: text }: Environment): NewQueueSettings {
  try {
    return text?.trim() ? checked('newQueues', JSON.parse(text)) : {}
  } catch (error) {
    const fault =
      error instanceof SyntaxError ? 'expected JSON, such as {"replicationFactor":3}' : textOf(error)
    throw invalid(`DMQ_NEW_QUEUES is ${shown(text)}: ${fault}`)
  }
}
