// A run id tells the runs of one job id apart. Its end also says whether the job takes its id until it is done: a dead job has
// nothing else left of its send, and workers of older releases would show a further header to their handlers.

import type { ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import { idHash } from './id-hash.ts'

const OF_UNTIL_DONE = /^(?:[0-9a-z]+-){3}(u[0-9a-z]*)$/

/** `heldFor`: the job takes its id until this queue has finished it. Undefined there is the queue with the name of the topic. */
export function runIdOf(
  { timestamp, offset }: Pick<ReadRecord, 'timestamp' | 'offset'>,
  hash: number,
  heldFor: { readonly queue?: string | undefined } | null,
): string {
  const runId = `${timestamp.toString(36)}-${offset.toString(36)}-${hash.toString(36)}`
  return heldFor === null ? runId : `${runId}-${endFor(heldFor.queue)}`
}

export function takesIdUntilDone(runId: string, queue: string | undefined): boolean {
  return OF_UNTIL_DONE.exec(runId)?.[1] === endFor(queue)
}

function endFor(queue: string | undefined): string {
  return queue === undefined ? 'u' : `u${idHash(Buffer.from(queue))[0].toString(36)}`
}

/** For the run of a repeating job. */
export function runIdOfRun(name: Buffer | string, dueAt: number): string {
  return `${name}@${new Date(dueAt).toISOString()}`
}

/** Returns the generation in the run id of an event's job; 0: it has none. */
export function parseGeneration(runId: string): number {
  return Number.parseInt(/^\d+-\d+@([0-9a-z]+)$/.exec(runId)?.[1] ?? '0', 36)
}
