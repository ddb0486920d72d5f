import { setTimeout as pause } from 'node:timers/promises'
import type { RestRequest } from 'dmq-wire/rest/request'
import { requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'
import type { RestClient } from '../../shared/protocol/rest/client/client.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { Session } from './session.ts'

const CONTROLLER = requestOf(routes.describeController)
/** Time to look for a controller: longer than an election takes. */
const PATIENCE_MS = 2_000
const POLL_MS = 100

/**
 * Reads from the controller, which alone knows everything: that a broker is late, when it was heard, and what it reports about
 * itself. While there is no controller, any node answers by its copy, and the user is told so.
 */
export async function readAtController<R extends Route>(
  { client, note, timeoutMs }: Session,
  request: RestRequest<R>,
): Promise<AnswerOf<R>> {
  const answer = await askController(client, request, Math.min(PATIENCE_MS, timeoutMs))
  if (answer !== null) return answer
  const { body: copy } = await client.exchange(request)
  note(
    'NO_CONTROLLER',
    'no controller answers: this is what another metadata node knows, which hears no heartbeats and knows of no broker whether it is UNREACHABLE',
  )
  return copy
}

/** Returns the controller's answer. The controller is asked first from then on. Null: no node says that it is the controller. */
export async function askController<R extends Route>(
  client: RestClient,
  request: RestRequest<R>,
  patienceMs: number,
): Promise<AnswerOf<R> | null> {
  const until = performance.now() + patienceMs
  do {
    for (const asked of client.urls) {
      const url = await controllerBy(client, asked)
      const answer = url === null ? null : await client.askOne(url, request)
      if (answer === null) continue
      client.preferred(url!)
      return answer
    }

    await pause(POLL_MS)
  } while (performance.now() < until)
  return null
}

/** Returns the address of the controller, as this node names it. Null: it names none, or one that has lost its leadership. */
async function controllerBy(client: RestClient, asked: string): Promise<string | null> {
  const view = await client.askOne(asked, CONTROLLER)
  if (view === null) return null
  if (view.nodeState === 'LEADER') return asked
  const named = await client.askOne(view.url, CONTROLLER)
  return named?.nodeState === 'LEADER' ? view.url : null
}
