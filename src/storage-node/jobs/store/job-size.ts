import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import type { Image } from '../../../shared/metadata/image.ts'
import { BESIDE_JOB_BYTES, scheduleNameOf } from '../../../shared/metadata/schedule-topic.ts'
import { topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import { RUN_BYTES } from './own-headers.ts'

type View = { readonly image: Image; readonly brokerId: number }

/** The data of a job must fit into its queue with the headers of a run, and into the schedule beside its status. */
export function jobBytesMaxOf({ image, brokerId }: View, queue: string): number {
  const limitOf = (name: string): number => {
    const topic = image.topic(name)
    return configNumber(topic === undefined ? {} : image.configOf(topic, brokerId), 'max.message.bytes')
  }
  const ofSchedule = limitOf(scheduleNameOf(queue))
  // The topic of another name is not the queue's own, and its limit is not raised with that of the schedule.
  const raised = topicOfQueue(image, queue) === queue ? 0 : ofSchedule - BESIDE_JOB_BYTES.schedule
  return Math.max(0, Math.min(Math.max(limitOf(queue), raised), ofSchedule) - RUN_BYTES)
}

/** A queue for small jobs still takes a result that lies in the status of its job. */
export function resultBytesMaxOf(view: View, queue: string): number {
  const { inlineResultLength, resultLength } = STATUS_LIMITS
  return Math.min(resultLength, Math.max(3 * inlineResultLength, jobBytesMaxOf(view, queue)))
}
