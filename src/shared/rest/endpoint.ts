import type { AnswerOf, BodyOf, ParamsOf, QueryOf, Route, Sendable } from 'dmq-wire/rest/route'
import type { Caller } from 'dmq-wire/security/caller'
import type { EndSignal } from '../base/end-signal.ts'
import type { Sender } from '../base/foreign-nodes.ts'
import type { Answer, ByteParts, TextParts } from '../http/answer.ts'
import type { ChangedResource } from '../security/audit-event.ts'

/** A request to an endpoint, however it came: over HTTP, on a session between two nodes, or in the simulator. */
export type Call<Params = unknown, Query = unknown, Body = unknown> = {
  readonly caller: Caller
  /** The node that has sent the request over HTTP, for itself or for the caller. Left out: no node has. */
  readonly sender?: Sender | undefined
  readonly params: Params
  readonly query: Query
  readonly body: Body
  /** Method and path of the endpoint, such as `PATCH /topics/:name`, without the names of objects. */
  readonly operation: string
  readonly method: string
  /** Path with the query. */
  readonly url: string
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>
  /** The JSON body as it came: the proof of the cluster key is over it. */
  readonly rawBody?: string | undefined
  /** Of the data of jobs that has followed that JSON on a stream. */
  readonly valueBytes?: number
  /** Returns a signal that is aborted when the client is gone. Only plain requests over HTTP have it. */
  readonly left?: () => AbortSignal
  /** Takes its place for a call on a stream. It also ends when the response is sent. */
  readonly ended?: EndSignal
  /** Stands for the stream on which the call has come. Left out: it is a plain request. */
  readonly stream?: object | undefined
  /** Tells the audit log what the call changes beside the subject of its request. Left out: it is not audited. */
  readonly alsoChanges?: (resources: Iterable<ChangedResource>) => void
  /** Sets a header of the answer. */
  setHeader(name: string, value: string): void
}

export type CallOf<R extends Route> = Call<ParamsOf<R>, QueryOf<R>, BodyOf<R>>

/** A route with its handler. `Context`: the parts of a node that its endpoints work with. */
export type Endpoint<Context> = Route & {
  /** Returns a JSON body, which is answered with 200, or an `Answer`. Throws `DmqError` for everything else. */
  readonly handle: (context: Context, call: Call) => unknown
}

type Returned<R extends Route> = Sendable<AnswerOf<R>> | Answer | TextParts | ByteParts

/** Makes endpoints for one kind of node. The arguments and the result of a handler have the types of its route's schemas. */
export function endpointsOf<Context>() {
  return <R extends Route>(
    route: R,
    handle: (context: Context, call: CallOf<R>) => Returned<R> | Promise<Returned<R>>,
  ): Endpoint<Context> => ({ ...route, handle: handle as Endpoint<Context>['handle'] })
}
