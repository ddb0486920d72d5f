// What the commands for queues say if the cluster is of an older release.

import { needsUpgrade } from '../../../shared/protocol/rest/newer-settings.ts'
import { asFailure } from '../../../shared/protocol/rest/request-failed.ts'

export function tooOld(message: string, refusal: unknown): Error {
  return asFailure(refusal).reworded({ message })
}

/** For `catch`. */
export function keysNeedUpgrade(error: unknown): never {
  throw asFailure(error).code === 'NOT_FOUND' ? tooOld(needsUpgrade('commands for keys need'), error) : error
}
