import type { Operation, Permission, ResourceType } from 'dmq-wire/security/acl'
import { onTopic, permissionText } from 'dmq-wire/security/acl'
import type { Image } from '../../shared/metadata/image.ts'
import type { AnyApi, ApiError, RequestOf, ResponseOf } from '../../shared/protocol/kafka/apis/api.ts'
import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import type { Access } from '../../shared/security/access.ts'
import type { Answer, KafkaCall } from './handler.ts'
import type { NamedTopic } from './named-topic.ts'
import { isById, topicIn } from './named-topic.ts'

/** What a guard works with. `handle` answers a request: the given one, or the part of it that is allowed. */
export type Guarding<A extends AnyApi> = {
  readonly api: A
  readonly access: Access
  readonly image: Image
  readonly version: number
  readonly client: KafkaCall['client']
  readonly handle: (request: RequestOf<A>) => Promise<ResponseOf<A>>
}

/** Asks for the rights that a request needs, and answers what is refused. It runs before the handler has looked at anything. */
export type Guard<A extends AnyApi> = (
  request: RequestOf<A>,
  guarding: Guarding<A>,
) => Answer<ResponseOf<A>> | Promise<Answer<ResponseOf<A>>>

/** For a handler that shows only what every client needs. */
export const NO_PERMISSION = 'no right'
/** For a handler that must ask `call.access` itself, while it works. */
export const IN_HANDLER = 'in the handler'

type ListName<M> = { [K in keyof M]-?: M[K] extends readonly unknown[] ? K : never }[keyof M]
type ItemOf<L> = L extends readonly (infer Item)[] ? Item : never

/** Each item of one list of the request needs a right of its own. The handler gets the items that are allowed. */
export type ItemPermissions<A extends AnyApi> = {
  [K in ListName<RequestOf<A>>]: {
    readonly each: K
    /** Null: the item needs none, or the handler has the answer. */
    readonly need: (item: ItemOf<RequestOf<A>[K]>, guarding: Guarding<A>) => Permission | null
    /** The list of the response that has the answers for the items. */
    readonly answeredIn: ListName<ResponseOf<A>>
    /** True where Kafka answers the refused items before the others. */
    readonly refusedFirst?: true
  }
}[ListName<RequestOf<A>>]

/**
 * The rights that an API needs. With a {@link Permission}, or with `needs`, a request is allowed or refused as a whole. What
 * is refused gets the refusal of the API's table. A {@link Guard} is for rules that none of the other forms can say.
 */
export type Rights<A extends AnyApi> =
  | typeof NO_PERMISSION
  | typeof IN_HANDLER
  | Permission
  | { readonly needs: (request: RequestOf<A>) => readonly Permission[] }
  | ItemPermissions<A>
  | Guard<A>

/** Null: nothing stands before the handler. */
export function guardOf<A extends AnyApi>(rights: Rights<A>): Guard<A> | null {
  if (typeof rights === 'string') return null
  if (typeof rights === 'function') return rights
  if ('each' in rights) return (request, guarding) => guardItems(request, guarding, rights)
  return (request, guarding) =>
    guardWhole(request, guarding, 'needs' in rights ? rights.needs(request) : [rights])
}

/** Answers a request if the caller has all these rights, and refuses it otherwise. */
export function guardWhole<A extends AnyApi>(
  request: RequestOf<A>,
  guarding: Guarding<A>,
  needs: readonly Permission[],
): ResponseOf<A> | Promise<ResponseOf<A>> {
  const refusal = lacking(guarding.access, needs)
  return refusal === null ? guarding.handle(request) : refused(request, guarding, refusal)
}

/** Answers the items that the caller has the right for, and refuses the others. */
export async function guardItems<A extends AnyApi>(
  request: RequestOf<A>,
  guarding: Guarding<A>,
  { each, need, answeredIn, refusedFirst }: NoInfer<ItemPermissions<A>>,
): Promise<ResponseOf<A>> {
  const items = request[each] as readonly never[]
  const { allowed, denied } = split(guarding.access, items, item => need(item, guarding))
  const answer = await guarding.handle({ ...request, [each]: allowed })
  const handled = answer[answeredIn] as readonly unknown[]
  const others = denied.flatMap(
    ({ item, refusal }) =>
      refused({ ...request, [each]: [item] }, guarding, refusal)[answeredIn] as readonly unknown[],
  )
  return { ...answer, [answeredIn]: refusedFirst ? [...others, ...handled] : [...handled, ...others] }
}

/** Keeps a request from the handler if nothing is left in this list: the handler would create or look up what the caller may not use. */
export function skippingEmpty<A extends AnyApi>(
  guarding: Guarding<A>,
  list: ListName<RequestOf<A>>,
): Guarding<A> {
  const handle = async (request: RequestOf<A>): Promise<ResponseOf<A>> =>
    (request[list] as readonly unknown[]).length === 0
      ? (guarding.api.blank as ResponseOf<A>)
      : guarding.handle(request)
  return { ...guarding, handle }
}

/** {@link Api.refuse} */
export function refused<A extends AnyApi>(
  request: RequestOf<A>,
  { api, version }: Guarding<A>,
  error: ApiError,
): ResponseOf<A> {
  return api.refuse(request, error, version) as ResponseOf<A>
}

const CODES: Readonly<Partial<Record<ResourceType, number>>> = {
  TOPIC: KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED,
  GROUP: KAFKA_ERRORS.GROUP_AUTHORIZATION_FAILED,
  TRANSACTIONAL_ID: KAFKA_ERRORS.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
}

export function refusalOf(need: Permission): ApiError {
  return {
    errorCode: CODES[need.resourceType] ?? KAFKA_ERRORS.CLUSTER_AUTHORIZATION_FAILED,
    errorMessage: `the client lacks the right ${permissionText(need)}; dmq explain access tells an administrator why`,
  }
}

/** Returns the refusal for the first of these rights that the caller lacks; null: it has all. */
export function lacking(access: Access, needs: readonly Permission[]): ApiError | null {
  const need = needs.find(one => !access.may(one))
  return need === undefined ? null : refusalOf(need)
}

type Denied<T> = { readonly item: T; readonly refusal: ApiError }

/** Splits the items of a request by the right that each needs. Null for a need: the handler has the answer. */
export function split<T>(
  access: Access,
  items: readonly T[],
  needOf: (item: T) => Permission | null,
): { readonly allowed: T[]; readonly denied: Denied<T>[] } {
  const allowed: T[] = []
  const denied: Denied<T>[] = []
  for (const item of items) {
    const need = needOf(item)
    if (need === null || access.may(need)) allowed.push(item)
    else denied.push({ item, refusal: refusalOf(need) })
  }
  return { allowed, denied }
}

/** Returns the right on a topic that is given by name or by id. Null: no topic has the id. */
export function onNamedTopic(operation: Operation, image: Image, named: NamedTopic): Permission | null {
  const name = isById(named) ? topicIn(image, named)?.name : named.name
  return name === undefined ? null : onTopic(operation, name)
}
