// Errors of a queue that cannot serve a request now.

import { DmqError } from 'dmq-wire/base/errors'
import type { ChangeError } from 'dmq-wire/rest/job-change-schemas'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { UNKNOWN, type Unknown } from '../../broker/peer-client.ts'

type NotServed = 'COORDINATOR_NOT_AVAILABLE' | 'COMMIT_TIMEOUT'

export function queueLogNotServed({ name }: Topic, code: NotServed): DmqError {
  return new DmqError(
    code,
    `${name} has no leader that is ready, or it cannot commit, as with a full disk. Try again; dmq explain says more`,
  )
}

export function statusesNotServed(
  { name }: Pick<Topic, 'name'>,
  code: NotServed = 'COORDINATOR_NOT_AVAILABLE',
): DmqError {
  return new DmqError(
    code,
    `${name}, which has the jobs of the queue, has no leader that is ready. Try again; dmq explain says more`,
  )
}

/** Resolves with the response of the leader of the statuses. Throws if none has come. */
export async function served<T>(queueLog: Topic, asking: Promise<T | Unknown>, code?: NotServed): Promise<T> {
  const response = await asking
  if (response === UNKNOWN) throw statusesNotServed(queueLog, code)
  return response
}

export function noRoom({ name }: Topic): DmqError {
  return new DmqError(
    'SCHEDULE_FULL',
    `the leader of ${name} has no room for another id, and forgets none early. Give unique jobs a shorter time, stop repeating jobs, or raise its --memory`,
  )
}

/** For a change of a status that its leader has refused. */
export function errorOf({ code, message }: ChangeError): DmqError {
  return new DmqError(
    code === 'TOPIC_AUTHORIZATION_FAILED' || code === 'UNKNOWN_JOB' || code === 'JOB_ID_TAKEN'
      ? code
      : 'INVALID_REQUEST',
    message,
  )
}
