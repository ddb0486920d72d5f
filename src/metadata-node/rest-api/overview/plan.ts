import { DmqError } from 'dmq-wire/base/errors'
import { errorOf } from '../../../shared/http/problem.ts'
import type { Rejection } from '../../../shared/metadata/decision.ts'
import type { PlanBody } from '../../../shared/protocol/rest/history-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { type DecommissionDraft, decommissionDraft } from '../../insight/plan/decommission.ts'
import { planOf } from '../../insight/plan/plan.ts'
import { commandsFor, notesOn, notesOnMoves, type Planned } from '../../insight/plan/planned.ts'
import { notesOnSharedHosts } from '../../insight/plan/shared-hosts.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { topicRequest } from '../topics/create-topic.ts'

export const handlePlan = metadataEndpoint(routes.plan, async (context, { body }) => {
  if (body.action === 'decommission') return decommission(context, needed(body, 'brokerId').brokerId)
  const planned = plannedOf({ ...body, action: body.action })
  const { topics } = context.controller.duties
  let notes: string[] = []
  const { version, outcome, refused, unfinished } = await planOf(context, image => {
    const commands = commandsFor(image, planned, topic => topics.commandFor(topic))
    notes = [...notesOn(image, planned), ...notesOnSharedHosts(image, commands)]
    return commands
  })
  assertSomethingLeft(planned, refused)
  const { minIsrNotes, ...counts } = outcome
  notes.push(...minIsrNotes, ...notesOnMoves(unfinished))
  return { action: planned.action, version, ...counts, refused: refused.map(errorOf), notes }
})

/** Throws when every move would be refused: the plan is that refusal. */
function assertSomethingLeft(planned: Planned, refused: readonly Rejection[]): void {
  const [first] = refused
  if (planned.action !== 'reassign' || first === undefined || refused.length < planned.changes.length) return
  throw new DmqError(first.rejected, refused.map(({ message }) => message).join(' '), first.details)
}

/** Plans a decommission. The new places of the replicas are decided first, and the commands carry them. */
async function decommission(context: Context, brokerId: number) {
  const { resourcesOf } = context.controller
  let draft: DecommissionDraft | null = null
  const { version, outcome, refused, unfinished } = await planOf(context, async image => {
    draft = await decommissionDraft(image, brokerId, { resourcesOf, clock: context.clock })
    return draft.commands
  })
  const { moves, stays, underWay } = draft! as DecommissionDraft
  const details = { moves, stays, underWay }
  const { minIsrNotes, ...counts } = outcome
  const notes = [...minIsrNotes, ...notesOnMoves(unfinished)]
  return { action: 'decommission', version, ...counts, refused: refused.map(errorOf), notes, ...details }
}

type OfCommands = PlanBody & { readonly action: Exclude<PlanBody['action'], 'decommission'> }

function plannedOf(body: OfCommands): Planned {
  const { action } = body
  switch (action) {
    case 'lose-broker':
    case 'lose-host':
    case 'drain':
      return { action, ...needed(body, 'brokerId') }
    case 'remove-broker':
      return { action, force: body.force === true, ...needed(body, 'brokerId', ['force']) }
    case 'lose-rack':
      return { action, ...needed(body, 'rack') }
    case 'reassign':
      return { action, changes: needed(body, 'reassignments').reassignments }
    case 'create-topic':
      return { action, topic: topicRequest(needed(body, 'topic').topic) }
  }
}

/** Returns the one field that the action is about. Throws when there is another: it is a mistake. */
function needed<K extends keyof PlanBody>(
  body: PlanBody,
  name: K,
  optional: readonly (keyof PlanBody)[] = [],
): { [P in K]: NonNullable<PlanBody[P]> } {
  const value = body[name]
  if (value === undefined)
    throw new DmqError('INVALID_REQUEST', `body: ${body.action} needs the field "${name}"`)
  const known = ['action', name, ...optional]
  const other = Object.keys(body).find(key => !known.includes(key))
  if (other !== undefined)
    throw new DmqError('INVALID_REQUEST', `body: ${body.action} has no field "${other}", only "${name}"`)
  return { [name]: value } as { [P in K]: NonNullable<PlanBody[P]> }
}
