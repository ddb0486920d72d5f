import { foundByTest, type Mutation } from './mutation.ts'

const TEST = 'test/queues/flows.cluster.test.ts'

function mutation(id: string, file: string, find: string, replace: string): Mutation {
  const edits = [{ file: `src/storage-node/${file}`, find, replace }]
  return { id: `flows: ${id}`, bugClass: 'JOBS', edits, brokers: 4, scenario: 'flows' }
}

/** Its seeds may also restore their flows, and raise the level. */
function mixed(planted: Mutation): Mutation {
  return { ...planted, draws: ['tiers', 'copies', 'upgrades'] }
}

/** At least one for each rule by which the leaders of a flow's queues agree. */
export const FLOWS_BUGS: readonly Mutation[] = [
  foundByTest(
    TEST,
    mutation(
      'a late request is carried out after a later one',
      'jobs/flows/inbox.ts',
      "if (known?.session === session ? sequence < known.sequence : replaces !== (known?.session ?? ''))",
      'if (false)',
    ),
  ),
  mutation(
    'the response to an earlier add confirms a link',
    'jobs/flows/outbox.ts',
    'else if (isLatest(sent)) this.due.delete(sent.high)',
    'else this.due.delete(sent.high)',
  ),
  foundByTest(
    TEST,
    mutation(
      'a report is taken for a link that is not confirmed',
      'jobs/flows/take-report.ts',
      "if (!isConfirmed(link, transaction)) return 'later'",
      "if (false) return 'later'",
    ),
  ),
  mutation(
    'the short way drops a report that its parent has not taken',
    'jobs/flows/short-way.ts',
    "return result === 'done'",
    'return true',
  ),
  mutation(
    'the short way counts a link as delivered without its child',
    'jobs/flows/short-way.ts',
    "if (link?.jobs?.length !== 1 || store.rules.isOrdered || (link.jobs[0]!.reserves ?? 'no') !== 'no')\n    return false",
    'if (link?.jobs?.length !== 1) return true',
  ),
  mutation(
    'a repeated add brings back a child that has reported',
    'jobs/flows/child-side.ts',
    "const reported = transaction.row<StoredReport>('report', reportName({ parent, id }))",
    'const reported = undefined as StoredReport | undefined',
  ),
  mutation(
    'a new leader does not send the open links again',
    'jobs/flows/flows.ts',
    "this.#send([...outgoingOf('reports', reports, names), ...this.#liveLinks(names)])",
    "this.#send(outgoingOf('reports', reports, names))",
  ),
  mutation(
    'a response deletes a later report of its child',
    'jobs/flows/outbox.ts',
    'if (row?.offset !== sent.offset) return',
    'if (row === undefined) return',
  ),
  mutation(
    'a parent runs while one child is open',
    'jobs/rules/parent-steps.ts',
    'return open === 0 && isRetrying === undefined',
    'return open <= 1 && isRetrying === undefined',
  ),
  mixed(
    mutation(
      'a redrive runs cancelled flows',
      'jobs/bulk/rules.ts',
      "action === 'retry' && isCancelled(status)",
      'false',
    ),
  ),
  mixed(
    mutation(
      'the runId of a child comes from the clock',
      'jobs/store/changes/child-run-id.ts',
      'starts: 0, runId, ',
      'starts: 0, ',
    ),
  ),
  mixed(
    mutation(
      'children get the spare rows anew in each write',
      'jobs/leader/queue-logs.ts',
      'capacity: () => this.#balanceOf(queueLog)',
      'capacity: () => this.capacityOf(queueLog)',
    ),
  ),
  foundByTest(
    TEST,
    mutation(
      'the add behind a cancel passes for a retry',
      'jobs/flows/child-side.ts',
      "type === 'cancel' && round > known.parent.round",
      'false',
    ),
  ),
  {
    ...mutation(
      'a send overtakes the records of its key',
      'jobs/subscription/topic-barriers.ts',
      'this.#isOrdered ? this.#raise(this.#store.target!) : null',
      'null',
    ),
    scenario: 'keys',
  },
  foundByTest(
    'test/queue-client/flow-calls.cluster.test.ts',
    mutation(
      'a call that has waited for a moment is taken for applied',
      'jobs/flows/pending.ts',
      'if (left !== null) return { ...left, awaited: this.#narrowed(given) }',
      'if (left !== null) return undefined',
    ),
  ),
  foundByTest(
    'test/bullmq/flows.cluster.test.ts',
    mutation(
      'a cancelled job takes children',
      'jobs/store/changes/children.ts',
      '  if (isCancelled(status))\n',
      '  if (isCancelled(status) && descendants.length === 0)\n',
    ),
  ),
  foundByTest(
    'test/queue-client/flow-calls.cluster.test.ts',
    mutation(
      'cancel passes over a delayed parent',
      'jobs/store/changes/scheduled-ids.ts',
      '(isOfSenders(job) || isDelayedParent(job, transaction.now))',
      'isOfSenders(job)',
    ),
  ),
  foundByTest(
    'test/bullmq/flows.cluster.test.ts',
    mutation(
      'a child of BullMQ with a used id is skipped',
      'jobs/store/changes/children.ts',
      "if (!isOfBullmq(link) || transaction.hasChanged('link', name)) return undefined",
      "if (name !== '') return undefined",
    ),
  ),
  foundByTest(
    'test/bullmq/schedulers.cluster.test.ts',
    mutation(
      'a command removes the next job of a scheduler',
      'jobs/store/changes/changes.ts',
      'if (by !== undefined && status.fields?.[NEXT_RUN] && !isFinished(status))',
      'if (by !== undefined && status.fields?.[NEXT_RUN] && isFinished(status))',
    ),
  ),
  foundByTest(
    'test/bullmq/schedulers.cluster.test.ts',
    mutation(
      'only a worker of BullMQ keeps a scheduler going',
      'jobs/workers/assigner.ts',
      'window === undefined && status.fields?.[NEXT_RUN]',
      'window === undefined && status.fields?.never',
    ),
  ),
]
