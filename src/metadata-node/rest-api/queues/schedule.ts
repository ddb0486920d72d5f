import { DmqError } from 'dmq-wire/base/errors'
import type { RestRequest } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'
import type { Caller } from 'dmq-wire/security/caller'
import { askStorage } from '../../node/storage-requests.ts'
import type { Context } from '../context.ts'
import { unknownTopic } from '../topics/texts.ts'
import { QUEUE_MS_MAX } from './views.ts'

/** Without `caller`, this node asks in its own name. */
export function askLeader<R extends Route>(
  context: Context,
  name: string,
  request: RestRequest<R>,
  caller?: Caller,
): Promise<AnswerOf<R>> {
  const { image } = context.metadata
  const topic = image.topic(name)
  if (topic === undefined) throw unknownTopic(name)
  const { leader } = image.partition(topic.rows[0]!)
  if (leader === null) throw new DmqError('LEADER_NOT_AVAILABLE', `${topic.name}-0 has no leader now`)
  return askStorage(context, leader, request, QUEUE_MS_MAX, caller)
}
