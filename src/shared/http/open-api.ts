import type { Schemas } from 'dmq-wire/rest/route'
import fastify, { type FastifyInstance, type FastifySchema, type RouteOptions } from 'fastify'
import { nodeClock } from '../io/node-clock.ts'
import { ErrorBody } from '../protocol/rest/schemas.ts'
import { type RouteReference, referenceOf } from '../protocol/rest/texts/route-reference.ts'
import { docsPage } from './docs-page.ts'

/** Fastify would compile the schemas of all endpoints, which takes half a second. Nothing is ever sent to this server. */
const NO_COMPILERS = { buildValidator: () => () => () => true, buildSerializer: () => () => JSON.stringify }

/** The same bytes for every request. They are long: to make them again for each would hold up the node. */
type Documents = { readonly json: Buffer; readonly page: Buffer }

/** Documentation of a server's endpoints, for programs and for people. It is made for the first request that asks for it, since few do. */
export class OpenApi {
  readonly #info: { readonly title: string; readonly version: string }
  readonly #routes: RouteOptions[] = []
  #documents: Promise<Documents> | null = null

  constructor({ title, version }: { readonly title: string; readonly version: string }) {
    this.#info = { title, version }
  }

  /** Documents every route that the server gets from now on. */
  watch(app: FastifyInstance): void {
    app.addHook('onRoute', route => this.add(route))
  }

  add(route: RouteOptions): void {
    if (route.method !== 'HEAD') this.#routes.push(route)
  }

  documents(): Promise<Documents> {
    this.#documents ??= this.#make()
    return this.#documents
  }

  async #make(): Promise<Documents> {
    const { default: swagger } = await import('@fastify/swagger')
    const app = fastify({ schemaController: { compilersFactory: NO_COMPILERS as object } })
    await app.register(swagger, {
      openapi: { openapi: '3.1.0', info: this.#info },
      transform: ({ schema, url }) => ({ schema: withErrors(schema), url }),
    })

    // Other work of the node comes between the steps: all together take 100 ms.
    const references: RouteReference[] = []
    for (const route of this.#routes) {
      const { method, url, schema, handler } = route
      if (schema?.hide === true) continue
      const reference = referenceOfServed(route)
      references.push(reference)
      app.route({ method, url, schema: { ...schema, tags: [reference.subject] }, handler })
      await nextTurn()
    }
    await app.ready()
    await nextTurn()

    const json = Buffer.from(JSON.stringify(app.swagger()))
    const pieces: Buffer[] = []
    for (const piece of docsPage(this.#info, references)) {
      pieces.push(Buffer.from(piece))
      await nextTurn()
    }
    return { json, page: Buffer.concat(pieces) }
  }
}

function referenceOfServed({ method, url, schema, config }: RouteOptions): RouteReference {
  const address = { method: String(method), url, needs: config?.needs, isOfRegistry: config?.isOfRegistry }
  return referenceOf(address, schema as Schemas, schema?.consumes?.[0])
}

function nextTurn(): Promise<void> {
  return new Promise(resolve => nodeClock.afterPending(resolve))
}

/** Adds the errors that every operation may answer with. */
function withErrors(schema: FastifySchema): FastifySchema {
  const success = { 200: { type: 'object', description: 'done' } }
  const { response = success } = schema as { response?: object }
  return { ...schema, response: { ...response, '4xx': ErrorBody, '5xx': ErrorBody } }
}
