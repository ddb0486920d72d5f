import { randomUUID } from 'node:crypto'
import { clearInterval, setInterval } from 'node:timers'
import type { PresenceBody } from 'dmq-wire/rest/presence-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import { workerIn, workerText } from './job-json.ts'
import type { Link } from './link.ts'

const EVERY_MS = 10_000
/** A list is not worth a longer wait of a start or a close. */
const ANSWER_MS = 1_000

/** Keeps a Worker or a QueueEvents in the list of its queue, also while it asks for nothing. */
export class Present {
  readonly #link: Link
  readonly #client: NonNullable<PresenceBody['client']>
  #timer: NodeJS.Timeout | undefined
  #telling: Promise<unknown> | undefined

  constructor(link: Link, role: 'worker' | 'events', name: string | undefined) {
    this.#link = link
    this.#client = { role, name: workerText(name, randomUUID()) }
  }

  async begin(): Promise<void> {
    this.#timer ??= setInterval(() => this.#tell(false), EVERY_MS).unref()
    await (this.#telling ?? this.#tell(false))
  }

  async end(): Promise<void> {
    clearInterval(this.#timer)
    if (await this.#telling) await this.#tell(true)
  }

  /** Resolves with whether it was heard. */
  #tell(leaves: boolean): Promise<unknown> {
    const { nodes, params } = this.#link
    const request = requestOf(routes.tellPresence, { params, body: { client: { ...this.#client, leaves } } })
    this.#telling = nodes.ask(request, { answerMs: ANSWER_MS }).catch(() => false)
    return this.#telling
  }
}

/** Resolves with the lines of Redis's list of clients. */
export async function clientList(link: Link, clientName: string): Promise<string> {
  const { params } = link
  const [{ workers }, { clients }] = await Promise.all([
    link.describe(),
    link
      .ask('work', requestOf(routes.tellPresence, { params, body: {} }))
      .catch(error => (error.code === 'NOT_FOUND' ? { clients: [] } : Promise.reject(error))),
  ])
  // The workers of other libraries do not say their names, and are known only by their requests for jobs.
  const labelOf = ({ name }: { readonly name: string }): string =>
    name.replace(/ [([][0-9a-f-]{36}[)\]]$/, '')
  const labels = new Set(clients.filter(({ role }) => role === 'worker').map(labelOf))
  const others = workers
    .filter(one => !labels.has(labelOf(one)))
    .map(({ name }) => ({ name, role: 'worker' }))
  const lines = [...clients, ...others].map(client => {
    const { name, owner } = workerIn(client.name)
    const suffix =
      client.role === 'events' ? ':qe' : name === undefined ? '' : `:w:${name.replace(/\s/g, '_')}`
    return `id=${owner?.replace(/\s/g, '_')} name=${clientName}${suffix}`
  })
  return lines.join('\n')
}
