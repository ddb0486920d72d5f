import { DmqError } from 'dmq-wire/base/errors'
import type { Quantities } from './quantities.ts'

export type SchemaType = 'AVRO' | 'JSON' | 'PROTOBUF'

export const SCHEMA_BYTES_MAX = 1024 * 1024
/** Levels of brackets in a schema, and of values in a record. */
export const DEPTH_MAX = 100
/** Incompatibilities that are reported for one pair of schemas. */
export const FAULTS_MAX = 20

/** A schema with all that it refers to, directly or not. Each import stands after those that it needs. */
export type SchemaSource = {
  readonly type: SchemaType
  readonly text: string
  readonly imports: readonly { readonly name: string; readonly text: string }[]
}

/** What messages call the two schemas of a compatibility check, such as "the new schema" and "version 3". */
export type Sides = { readonly reader: string; readonly writer: string }

/** A parsed schema. Its methods throw a `DmqError` for input that does not fit. */
export interface Schema {
  /** Returns the text that the registry stores. */
  text(normalize: boolean): string
  /** Returns a text that is equal for two schemas if they differ only in their spelling. */
  identity(normalize: boolean): string
  /** Returns why it is refused as a new schema. One that is stored is used all the same. */
  flaws(): string[]
  /** Returns why this schema cannot read all that `writer`, of the same type, can write. Each line begins with a path. */
  incompatibilities(writer: this, sides: Sides): string[]
  /** Returns the payload of a record, which follows the schema's id, as JSON text. */
  decode(payload: Uint8Array, quantities?: Quantities): string
  /** Returns the payload for JSON text. `message`: which one of a Protobuf file; left out: its first. */
  encode(json: string, message?: string): Uint8Array
}

export function invalidSchema(message: string): DmqError {
  return new DmqError('INVALID_SCHEMA', message)
}

/** A record, or JSON that is to become one, does not fit its schema. */
export function mismatch(message: string): DmqError {
  return new DmqError('SCHEMA_MISMATCH', message)
}

/** Returns a value of a user for a message, as JSON of a bounded length. */
export function quoted(value: unknown): string {
  const text = JSON.stringify(value) ?? 'missing'
  return text.length > 80 ? `${text.slice(0, 77)}...` : text
}

/** Returns the characters that a decoded record may have. Nulls take no bytes, so a few bytes can stand for any number of them. */
export function decodedLengthMax(payloadBytes: number): number {
  return Math.min(1024 * 1024 + 32 * payloadBytes, 32 * 1024 * 1024)
}

/** Returns the characters of a schema and of its imports. */
export function lengthOf({ text, imports }: SchemaSource): number {
  return imports.reduce((sum, imported) => sum + imported.text.length, text.length)
}

/** True if a Protobuf schema is a descriptor in base64. A file with a definition would have a semicolon or a brace. */
export function isDescriptor(text: string): boolean {
  return /^[A-Za-z0-9+/]+={0,2}\s*$/.test(text)
}
