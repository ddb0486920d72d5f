import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { CoordinatorError } from '../../coordinators/groups/group-coordinator.ts'

/** Null: no error. */
export function groupCodeOf(error: CoordinatorError | null): number {
  return error === null ? KAFKA_ERRORS.NONE : KAFKA_ERRORS[error]
}

/** The same for a commit. Older clients know only ILLEGAL_GENERATION for a group that is not there. */
export function commitCodeOf(error: CoordinatorError | null, knowsMissingGroups: boolean): number {
  return groupCodeOf(error === 'GROUP_ID_NOT_FOUND' && !knowsMissingGroups ? 'ILLEGAL_GENERATION' : error)
}
