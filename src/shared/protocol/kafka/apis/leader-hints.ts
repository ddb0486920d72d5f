import { i32, list, struct, text } from '../fields.ts'

/** Addresses of the leaders that an answer names, so that a client need not ask for metadata first (KIP-951). */
export const nodeEndpoints = list(
  struct({ nodeId: i32, host: text, port: i32, rack: text.nullable().or(null) }),
)
