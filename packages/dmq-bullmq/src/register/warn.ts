import { invalid } from '../../../dmq-queue/src/internal.ts'

export const UPGRADE =
  'Upgrade it to version 6; for the copy of a dependency, use "overrides" in package.json'
export const LOAD_FIRST = 'Make this the first import, or start with: node --import dmq-bullmq/register'

/** Not a warning of Node, because many deployments switch those off. */
export function warn(message: string): void {
  console.warn(`dmq-bullmq/register: ${message}`)
}

/** A job that goes to Redis while the workers wait at DMQ would never run. So that is an error, unless the program wants Redis. */
export function refuseRedis(message: string): void {
  if (process.env.DMQ_ALLOW_REDIS !== 'true')
    throw invalid(
      `dmq-bullmq/register: ${message}. If these queues are meant to be on Redis, set DMQ_ALLOW_REDIS=true`,
    )
}
