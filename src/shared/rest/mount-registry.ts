import { DmqError, messageOf } from 'dmq-wire/base/errors'
import type { FastifyInstance } from 'fastify'
import type { Answers } from '../http/answers.ts'
import { REGISTRY_JSON } from '../protocol/rest/registry-errors.ts'
import { isObject, isTooDeep } from '../schemas/exact-json.ts'
import type { Endpoint } from './endpoint.ts'
import { mount } from './mount.ts'
import type { Guard } from './rights/key-proof.ts'

const BODY_TYPES = [
  'application/json',
  REGISTRY_JSON,
  'application/vnd.schemaregistry+json',
  'application/octet-stream',
]
const ANNOTATION_LENGTH_MAX = 64 * 1024

/** Serves endpoints of the schema registry, with the media types of Confluent's API. */
export async function mountRegistry<Context extends Guard>(
  app: FastifyInstance,
  endpoints: readonly Endpoint<Context>[],
  context: Context,
  answers: Answers,
): Promise<void> {
  await app.register(async scope => {
    scope.removeContentTypeParser('application/json')
    scope.addContentTypeParser(
      BODY_TYPES,
      { parseAs: 'string' },
      async (request: { rawBody?: string }, body: string) => {
        request.rawBody = body
        // Clients name a type for requests without a body too.
        return body === '' ? undefined : parsed(body)
      },
    )
    scope.addHook('onSend', async (_, reply) => void reply.type(REGISTRY_JSON))
    mount(scope, endpoints, context, answers)
  })
}

function parsed(text: string): unknown {
  let body: unknown
  try {
    body = JSON.parse(text.replace(/^\ufeff/, ''))
  } catch (error) {
    throw new DmqError('INVALID_REQUEST', `the body is not JSON: ${messageOf(error).slice(0, 200)}`)
  }
  // These two have no schema, and are compared and audited in the event loop.
  for (const name of ['metadata', 'ruleSet'])
    if (isObject(body) && body[name] != null && !isSmallObject(body[name]))
      throw new DmqError(
        'INVALID_SCHEMA',
        `${name} must be an object of at most ${ANNOTATION_LENGTH_MAX} characters`,
      )
  return body
}

function isSmallObject(value: unknown): boolean {
  try {
    const text = JSON.stringify(value)
    return isObject(value) && text.length <= ANNOTATION_LENGTH_MAX && !isTooDeep(text)
  } catch {
    // It is too deep for the stack.
    return false
  }
}
