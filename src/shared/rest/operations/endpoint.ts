import { endpointsOf } from '../endpoint.ts'
import type { Guard } from '../rights/key-proof.ts'

/** Ready, or why not. */
export type Readiness = { readonly ready: boolean; readonly reasons: readonly string[] }

/** The numbers of this process, in the text format that Prometheus reads. */
export type Scrape = { readonly contentType: string; lines(): Generator<string> }

/** Everything that the endpoints for health and metrics work with. */
export type Operations = Guard & {
  readonly readiness: () => Readiness
  readonly scrape: Scrape
  readonly brokerId?: number
}

export const operationsEndpoint = endpointsOf<Operations>()
