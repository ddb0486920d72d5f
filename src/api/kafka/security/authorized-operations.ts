import { NO_OPERATIONS } from '../../../protocol/kafka/apis/metadata.ts'

/** Kafka's numbers of the operations. An answer has one bit for each. */
const OPERATIONS = {
  read: 3,
  write: 4,
  create: 5,
  delete: 6,
  alter: 7,
  describe: 8,
  clusterAction: 9,
  describeConfigs: 10,
  alterConfigs: 11,
  idempotentWrite: 12,
}

/** Operations that every client may do: all of them, since nobody can log in yet. Consoles hide what is missing here. */
export const ALLOWED = {
  topic: bitsOf('read', 'write', 'create', 'delete', 'alter', 'describe', 'describeConfigs', 'alterConfigs'),
  group: bitsOf('read', 'delete', 'describe', 'describeConfigs', 'alterConfigs'),
  cluster: bitsOf(
    ...(['create', 'alter', 'describe', 'clusterAction'] as const),
    ...(['describeConfigs', 'alterConfigs', 'idempotentWrite'] as const),
  ),
}

/** Kafka tells the operations only to clients that ask for them. */
export function allowedIfAsked(isAsked: boolean, resource: keyof typeof ALLOWED): number {
  return isAsked ? ALLOWED[resource] : NO_OPERATIONS
}

function bitsOf(...operations: readonly (keyof typeof OPERATIONS)[]): number {
  return operations.reduce((bits, operation) => bits | (1 << OPERATIONS[operation]), 0)
}
