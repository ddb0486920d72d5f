import { RESULTS_HAVE_RECORDS, supports } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { scheduleNameOf } from '../../../shared/metadata/schedule-topic.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import { TRACKED_LIMITS } from '../../../shared/protocol/rest/tracked-limits.ts'
import { RUN_BYTES } from './own-headers.ts'

type View = { readonly image: Image; readonly brokerId: number }

/** The data of a job must fit into its queue with the headers of a run, and into the schedule beside its status. */
export function jobBytesMaxOf({ image, brokerId }: View, queue: string): number {
  const limitOf = (name: string): number => {
    const topic = image.topic(name)
    return configNumber(topic === undefined ? {} : image.configOf(topic, brokerId), 'max.message.bytes')
  }
  return Math.max(0, Math.min(limitOf(queue), limitOf(scheduleNameOf(queue))) - RUN_BYTES)
}

/** Undefined: results have no records yet, and a limit of their own. A queue for small jobs still takes what that limit allows. */
export function resultBytesMaxOf(view: View, queue: string): number | undefined {
  if (!supports(view.image.cluster, RESULTS_HAVE_RECORDS)) return undefined
  const { inlineResultLength, resultLength } = TRACKED_LIMITS
  return Math.min(resultLength, Math.max(3 * inlineResultLength, jobBytesMaxOf(view, queue)))
}
