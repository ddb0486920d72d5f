import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import type { Image } from '../../../shared/metadata/image.ts'
import { BESIDE_JOB_BYTES, queueLogNameOf } from '../../../shared/metadata/schedule-topic.ts'
import { topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import { RUN_BYTES } from './own-headers.ts'

type View = { readonly image: Image; readonly brokerId: number }

/**
 * The data of a job must fit into the queue's topic together with the headers of a run, and into the queue
 * log together with the job's status.
 */
export function jobBytesMaxOf({ image, brokerId }: View, queue: string): number {
  const limitOf = (name: string): number => {
    const topic = image.topic(name)
    return configNumber(topic === undefined ? {} : image.configOf(topic, brokerId), 'max.message.bytes')
  }
  const ofQueueLog = limitOf(queueLogNameOf(queue))
  // A topic with another name does not belong to the queue, so its limit is not raised with the queue log's.
  const raised = topicOfQueue(image, queue) === queue ? 0 : ofQueueLog - BESIDE_JOB_BYTES.schedule
  return Math.max(0, Math.min(Math.max(limitOf(queue), raised), ofQueueLog) - RUN_BYTES)
}

/** Even a queue with a small job size limit accepts any result that is stored inline in the job's status. */
export function resultBytesMaxOf(view: View, queue: string): number {
  const { inlineResultLength, resultLength } = STATUS_LIMITS
  return Math.min(resultLength, Math.max(3 * inlineResultLength, jobBytesMaxOf(view, queue)))
}
