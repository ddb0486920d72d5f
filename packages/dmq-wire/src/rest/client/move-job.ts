import type { RestRequest, Success } from '../request.ts'
import { requestOf } from '../request.ts'
import type { AnswerOf, BodyOf, Sendable } from '../route.ts'
import * as routes from '../routes.ts'
import { RequestFailed } from './request-failed.ts'

/** Header of a move: it takes effect only if the job was not written since this version of its schedule. */
export const SCHEDULE_VERSION = 'x-schedule-version'

/**
 * Makes a change in a schedule. A request that got no response may still arrive after its repeat, and after later changes. So each
 * names a version that its own repeat makes old. The first names none that can hold, and is told the present one.
 */
export async function atPresentVersion<T>(change: (version: number) => Promise<T>): Promise<T> {
  for (let version = 0; ;) {
    try {
      return await change(version)
    } catch (error) {
      if (!(error instanceof RequestFailed && error.code === 'VERSION_CHANGED')) throw error
      version = Number(error.details?.version)
    }
  }
}

/** Gives a delayed job another time. */
export async function moveJob(
  send: (
    request: RestRequest<typeof routes.moveScheduledJob>,
  ) => Promise<Success<typeof routes.moveScheduledJob>>,
  topic: string,
  body: Sendable<BodyOf<typeof routes.moveScheduledJob>>,
): Promise<AnswerOf<typeof routes.moveScheduledJob>> {
  const request = requestOf(routes.moveScheduledJob, { params: { topic }, body })
  return (
    await atPresentVersion(version => send({ ...request, headers: { [SCHEDULE_VERSION]: `${version}` } }))
  ).body
}
