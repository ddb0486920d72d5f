import type { ErrorCode } from 'dmq-wire/base/errors'
import type { Change } from './change.ts'
import { levelOf } from './features.ts'
import type { Image } from './image.ts'

/** Reason why a command is refused. Nothing changes. */
export type Rejection = {
  readonly rejected: ErrorCode
  readonly message: string
  readonly details?: Readonly<Record<string, unknown>>
}

/**
 * Results of a command made of parts that succeed or fail by themselves. `results` says why a part was rejected (null: it
 * was not). `unchanged` has the positions of the parts that were not rejected, but had nothing to do.
 */
export type PartResults = {
  readonly results?: readonly (Rejection | null)[]
  readonly unchanged?: readonly number[]
}

export function partResultsOf({ results, unchanged }: PartResults): PartResults {
  return { ...(results === undefined ? {} : { results }), ...(unchanged === undefined ? {} : { unchanged }) }
}

/** Changes to be written, all of them or none. Empty `changes`: everything is already as the command wants it. */
export type Plan = PartResults & { readonly changes: readonly Change[] }

/** Result of a command on an image. It depends on nothing but the arguments of `decide`. */
export type Decision = Rejection | Plan

/** Time and version at which a command is applied, and the level of `metadata.version` that is in force. */
export type Moment = { readonly version: number; readonly time: number; readonly level: number }

/** Returns the moment of a command that is applied to the image. Time never runs back. */
export function momentOf(image: Image, time: number, version = image.version + 1): Moment {
  return { version, time: Math.max(image.time, time), level: levelOf(image.cluster) }
}

export function reject(rejected: ErrorCode, message: string, details?: Rejection['details']): Rejection {
  return details === undefined ? { rejected, message } : { rejected, message, details }
}
