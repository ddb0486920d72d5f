// What the asked node checks of a flow, since it knows all queues. Nothing of a flow that fails here is stored.

import { commandLine } from 'dmq-wire/base/command-line'
import { permissionsForKind } from 'dmq-wire/rest/change-needs'
import { flowFault } from 'dmq-wire/rest/flow-limits'
import type { Change, ChangeError } from 'dmq-wire/rest/job-change-schemas'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import type { Caller } from 'dmq-wire/security/caller'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { managesAllQueues } from '../../../shared/rest/rights/queue-needs.ts'
import { logOfQueue } from '../../jobs/log/log-of-queue.ts'
import { newJobError } from '../../jobs/store/changes/add.ts'
import { jobBytesMaxOf } from '../../jobs/store/job-size.ts'
import type { Reach } from '../../jobs/views/queue-jobs.ts'
import type { StorageContext } from '../context.ts'
import { latestLogOf } from './queue-log.ts'
import { schemaFaultsOf } from './sends.ts'

/** Resolves with why changes are refused, by their indexes. Null: none has descendants. */
export function flowFaultsOf(
  context: StorageContext,
  queue: string,
  changes: readonly Change[],
): Promise<Record<string, ChangeError>> | null {
  const flows = changes.flatMap(({ add, attach, end }, index) => {
    const { id, descendants } = add ?? attach ?? end ?? {}
    return descendants === undefined || descendants.length === 0 ? [] : { index, id, descendants }
  })
  if (flows.length === 0) return null
  return (async () => {
    const faults: Record<string, ChangeError> = {}
    for (const { index, id, descendants } of flows) {
      const fault = await faultOf(context, { queue, id }, descendants)
      if (fault !== null) faults[index] = fault
    }
    return faults
  })()
}

async function faultOf(
  context: StorageContext,
  job: { readonly queue: string; readonly id: string | undefined },
  all: readonly Descendant[],
): Promise<ChangeError | null> {
  const { node, broker } = context
  const message = flowFault(job, all)
  if (message !== null) return { code: 'INVALID_REQUEST', message }
  const byQueue = Map.groupBy(all, ({ queue }) => queue)
  for (const queue of new Set([job.queue, ...byQueue.keys()])) {
    // It may have been created a moment ago.
    await latestLogOf(context, queue)
    if (logOfQueue(node.image, queue) === null)
      return {
        code: 'UNKNOWN_GROUP',
        message: `a job of the flow is for ${queue}, and there is no such queue, or it is a copy that is not promoted. Create it with: ${commandLine('queue create', [queue])}`,
      }
  }
  for (const [queue, own] of byQueue) {
    const limits = {
      queue,
      jobBytesMax: jobBytesMaxOf(node, queue),
      rules: shareRulesOf(node.image.cluster, queue),
    }
    const now = broker.expiryClock.epoch()
    const ofSchema = await schemaFaultsOf(
      context,
      queue,
      own.map(add => ({ add })),
    )
    for (const [i, one] of own.entries()) {
      const fault = newJobError(limits, one, now)?.error ?? ofSchema?.[i]
      if (fault)
        return {
          ...fault,
          message: `nothing of the flow is added, because of the job ${JSON.stringify(one.id)} for ${queue}: ${fault.message}`,
        }
    }
  }
  return null
}

/** Returns the queues in which a caller may remove the descendants of a job. */
export function reachOf({ security, node }: StorageContext, caller: Caller): Reach {
  const access = security.accessOf(caller)
  if (managesAllQueues(access)) return 'all'
  const { image } = node
  const known = image.topicNames.flatMap(name => scheduleTargetOf(image.topic(name)!) ?? [])
  const deleted = (image.cluster.deletions ?? []).flatMap(one => ('queue' in one ? one.queue : []))
  return [...new Set([...known, ...deleted])].filter(queue =>
    permissionsForKind(access, queue, 'operate').every(need => access.sees(need)),
  )
}
