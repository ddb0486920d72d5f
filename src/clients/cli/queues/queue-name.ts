import { escapedDisplayName } from 'dmq-wire/base/bullmq-names'
import { asFailure, RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { RestClient } from '../../../shared/protocol/rest/client/client.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'

/** A name that the caller may not know of is as good as none. */
const NOT_THERE = /^(UNKNOWN_(TOPIC|GROUP)|INVALID_(TOPIC|REQUEST)|NOT_FOUND|\w+_AUTHORIZATION_FAILED)$/

async function exists(call: Promise<unknown>): Promise<boolean> {
  const answer = await call.catch(asFailure)
  if (!(answer instanceof RequestFailed)) return true
  if (NOT_THERE.test(answer.code)) return false
  throw answer
}

/** Returns the name in DMQ of the queue that the user means. A queue of BullMQ may be named as its application names it. */
export async function queueNamed(client: RestClient, typed: string): Promise<string> {
  const name = escapedDisplayName(typed)
  // A queue of BullMQ has a topic of its name, which even a user who may only send can look up.
  if (name === typed || !(await exists(client.call(routes.describeTopic, { params: { name } })))) return typed
  return (await exists(client.call(routes.describeQueue, { params: { groupId: typed } }))) ? typed : name
}
