import { Answer } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { assertVersion, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

/** Limit for the moves in one answer; the rest is planned when these are done. */
const MOVES_MAX = 1_000

export const handleRebalance = metadataEndpoint(routes.rebalance, async (context, call) => {
  const { automaticMoves, proposer } = context.controller.duties
  const write = writeOf(context, call)
  const repeats = proposer.isRepeat(write)
  const { version } = context.metadata.image
  const plan = { ...(await automaticMoves.planRebalance(MOVES_MAX)), version }
  if (!repeats) assertVersion(context, call.query)
  if (call.body.dryRun === true) return { started: false, ...plan }

  if (repeats || plan.moves.length > 0) await automaticMoves.rebalance(write, plan)
  // A repeated request must not start a rebalance if the first one had nothing to do. So this outcome is kept under the idempotency key, too.
  else if (write.idempotency !== undefined) await automaticMoves.noteNothingToDo(write)
  const started = automaticMoves.isRebalancing && (repeats || plan.moves.length > 0)
  return { started, ...plan }
})

export const handleDescribeRebalance = metadataEndpoint(routes.describeRebalance, context => {
  const { automaticMoves } = context.controller.duties
  const since = automaticMoves.rebalancingSince
  const moving = automaticMoves.rebalanceMoves
  const state = since !== null ? 'RUNNING' : moving > 0 ? 'INTERRUPTED' : 'NONE'
  const waiting = automaticMoves.rebalanceLeft.length
  const plan = waiting > 0 && { waiting, waitsFor: automaticMoves.rebalanceWaitsFor }
  return { state, since, moving, ...plan, outlivesController: automaticMoves.rebalanceIsKept }
})

export const handleStopRebalance = metadataEndpoint(routes.stopRebalance, async (context, call) => {
  await context.controller.duties.automaticMoves.stopRebalance(writeOf(context, call))
  return new Answer(204)
})
