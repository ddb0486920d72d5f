import type { CoordinatorError } from '../../../coordinators/groups/group-coordinator.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'

/** Null: no error. */
export function groupCodeOf(error: CoordinatorError | null): number {
  return error === null ? KAFKA_ERRORS.NONE : KAFKA_ERRORS[error]
}
