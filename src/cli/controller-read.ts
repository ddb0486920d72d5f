import { setTimeout as pause } from 'node:timers/promises'
import type { ControllerView } from '../protocol/rest/schemas.ts'
import type { RestClient, RestRequest } from './rest-client.ts'
import type { Session } from './session.ts'

export const CONTROLLER = { method: 'GET', path: '/api/v1/metadata/controller' } as const
/** Time to look for a controller: longer than an election takes. */
const PATIENCE_MS = 2_000
const POLL_MS = 100

/**
 * Reads from the controller, which alone knows everything: that a broker is late, when it was heard, and what it reports about
 * itself. While there is no controller, any node answers by its copy, and the user is told so.
 */
export async function readAtController<T>({ client, note, timeoutMs }: Session, path: string): Promise<T> {
  const request = { method: 'GET', path } as const
  const answer = await askController<T>(client, request, Math.min(PATIENCE_MS, timeoutMs))
  if (answer !== null) return answer
  const copy = await client.send<T>(request)
  note(
    'NO_CONTROLLER',
    'no controller answers: this is what another metadata node knows, which hears no heartbeats and knows of no broker whether it is UNREACHABLE',
  )
  return copy
}

/** Returns the controller's answer. The controller is asked first from then on. Null: no node says that it is the controller. */
export async function askController<T>(
  client: RestClient,
  request: RestRequest,
  patienceMs: number,
): Promise<T | null> {
  const until = performance.now() + patienceMs
  do {
    for (const asked of client.urls) {
      const url = await controllerBy(client, asked)
      const answer = url === null ? null : await client.askOne<T>(url, request)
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
  const view = await client.askOne<ControllerView>(asked, CONTROLLER)
  if (view === null) return null
  if (view.nodeState === 'LEADER') return asked
  const named = await client.askOne<ControllerView>(view.url, CONTROLLER)
  return named?.nodeState === 'LEADER' ? view.url : null
}
