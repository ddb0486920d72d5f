import { commandLine } from 'dmq-wire/base/command-line'
import type { ErrorView } from 'dmq-wire/rest/client/request-failed'

type Remedy = (details: Readonly<Record<string, unknown>>) => string

/** Advice for users of this command line, by error code. It replaces the advice of the server, which is for users of the REST API. */
const REMEDIES: Readonly<Record<string, Remedy>> = {
  BROKER_HAS_REPLICAS: ({ brokerId, status }) =>
    status === 'OFFLINE'
      ? `Move them away (dmq broker decommission ${brokerId} --wait; it need not run if they have other copies), or give them up: dmq broker remove ${brokerId} --force.`
      : `Move them away first: dmq broker decommission ${brokerId} --wait. --force gives them up, and is taken only while the broker is OFFLINE.`,
  UNKNOWN_BROKER: () =>
    'dmq broker list shows those that are; a storage node registers by itself when it starts.',
  REASSIGNMENT_IN_PROGRESS: ({ topic, partition }) =>
    `Wait for it (dmq reassign list), or cancel it: ${commandLine('reassign cancel', [`${topic}-${partition}`])}`,
  NO_REASSIGNMENT_IN_PROGRESS: () => 'dmq reassign list shows the moves there are.',
  UNAUTHENTICATED: ({ proof, login }) => {
    if (login !== undefined) return 'Run dmq login, or set DMQ_USER and DMQ_PASSWORD.'
    return proof === 'of another time'
      ? 'Set the clock of this machine, or of the node.'
      : 'Give the key of this cluster with --cluster-key-file or CLUSTER_KEY_FILE.'
  },
  TLS_REQUIRED: () =>
    'Run dmq login with --ca-file. On a server, give its certificates instead: --tls-dir /etc/dmq.',
  WOULD_CUT_OFF: () => 'Fix that and wait a minute, or add --force.',
  NOT_CONTROLLER: () => 'Can it be reached from here? -b names the nodes to ask.',
}

/** Names of this command line for the fields of requests. */
const FLAGS: Readonly<Record<string, string>> = {
  numPartitions: '--partitions',
  replicationFactor: '--replication-factor',
  assignments: '--assignment',
  topicName: 'topic',
  brokerId: 'broker id',
  nodeId: 'node id',
  broker: '--broker',
  limit: '--limit',
  from: '--from',
  to: '--to',
}

/** Explains an illegal value, by the name of the option it came from. */
function illegalValue({ details }: ErrorView): string | null {
  if (typeof details?.field !== 'string') return null
  const [name] = details.field.split('.').slice(-1)
  const flag = FLAGS[name!]
  return flag === undefined ? null : `${flag}: ${details.expected}`
}

/**
 * Returns the error with advice for users of this command line. This is possible only if the server has put its own advice
 * into `details.remedy` as well. Other texts stay as they are.
 */
export function inOurWords<E extends ErrorView>(error: E): E {
  const { code, message, details } = error
  const illegal = illegalValue(error)
  if (illegal !== null) return { ...error, message: illegal }
  const theirs = details?.remedy
  const ours = REMEDIES[code]?.(details ?? {})
  if (typeof theirs !== 'string' || ours === undefined || !message.endsWith(theirs)) return error
  const fact = message.slice(0, message.length - theirs.length)
  return { ...error, message: `${fact}${ours}`, details: { ...details, remedy: ours } }
}
