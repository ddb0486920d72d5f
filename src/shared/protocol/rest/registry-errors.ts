import { ERRORS, type ErrorCode } from 'dmq-wire/base/errors'

export const REGISTRY_JSON = 'application/vnd.schemaregistry.v1+json'

const NUMBERS: Readonly<Partial<Record<ErrorCode, number>>> = {
  UNAUTHENTICATED: 40101,
  TOPIC_AUTHORIZATION_FAILED: 40301,
  CLUSTER_AUTHORIZATION_FAILED: 40301,
  UNKNOWN_SUBJECT: 40401,
  UNKNOWN_SCHEMA_VERSION: 40402,
  UNKNOWN_SCHEMA: 40403,
  SUBJECT_SOFT_DELETED: 40404,
  SUBJECT_NOT_SOFT_DELETED: 40405,
  SCHEMA_VERSION_SOFT_DELETED: 40406,
  SCHEMA_VERSION_NOT_SOFT_DELETED: 40407,
  NO_SUBJECT_CONFIG: 40408,
  NO_SUBJECT_MODE: 40409,
  INCOMPATIBLE_SCHEMA: 40901,
  INVALID_SCHEMA: 42201,
  SCHEMA_TOO_COMPLEX: 42201,
  INVALID_SCHEMA_VERSION: 42202,
  INVALID_COMPATIBILITY_LEVEL: 42203,
  INVALID_REGISTRY_MODE: 42204,
  SCHEMA_OPERATION_NOT_PERMITTED: 42205,
  SCHEMA_REFERENCED: 42206,
  INVALID_SUBJECT: 42208,
  SCHEMA_TOO_LARGE: 42209,
  COMMIT_TIMEOUT: 50002,
  REGISTRY_UNAVAILABLE: 50004,
}

/** Returns the fields by which the clients of Confluent's registry know an error. They stand beside ours. */
export function registryErrorOf({ code, message }: { readonly code: ErrorCode; readonly message: string }): {
  readonly error_code: number
  readonly message: string
} {
  return { error_code: NUMBERS[code] ?? ERRORS[code].status, message }
}

/** True if a request without a route looks as if it were for a schema registry. Newer serializers first try routes that DMQ lacks. */
export function isForRegistry({
  url,
  headers,
}: {
  readonly url: string
  readonly headers: { readonly accept?: string | undefined }
}): boolean {
  const paths = /^\/(associations|compatibility|config|contexts|exporters|mode|schemas|subjects)\b/
  // A metadata node has the schema registry under its prefix.
  const path = url.replace(/^\/api\/v1\/metadata/, '')
  return paths.test(path) || (headers.accept ?? '').includes('vnd.schemaregistry')
}
