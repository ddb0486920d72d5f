import type { Mutation } from './mutation.ts'

const JOBS = 'src/storage-node/jobs'

function mutation(id: string, file: string, find: string, replace: string): Mutation {
  return {
    id: `steps: ${id}`,
    bugClass: 'JOBS',
    edits: [{ file, find, replace }],
    brokers: 4,
    scenario: 'steps',
  }
}

/** Bugs by which a step, a signal, an event or the outcome of a job in a batch is lost or doubled. */
export const STEPS_BUGS: readonly Mutation[] = [
  mutation(
    'a job comes without its oldest step',
    `${JOBS}/store/durable/stored-steps.ts`,
    'steps.length < count;',
    'steps.length < count - 1;',
  ),
  mutation(
    'a signal that comes early is dropped',
    `${JOBS}/store/durable/signals.ts`,
    'else putMailbox(transaction, box)',
    '',
  ),
  mutation(
    'a kept signal stays after a job has taken it',
    `${JOBS}/store/durable/signals.ts`,
    'putMailbox(transaction, taken.left)',
    '',
  ),
  mutation(
    'events that may be in their topic are written again',
    `${JOBS}/outbox/published-events.ts`,
    'if (inDoubt === undefined) return this.#writeNext(target)',
    'if (inDoubt !== null) return this.#writeNext(target)',
  ),
  mutation(
    'a job that is failed alone gets the outcome of its batch',
    'packages/dmq-queue/src/batch.ts',
    "if (!('error' in outcome)) return outcome.result",
    "if ('error' in ofAll) throw ofAll.error; if (!('error' in outcome)) return outcome.result",
  ),
]
