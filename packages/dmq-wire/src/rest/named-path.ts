import Type, { type Static } from 'typebox'

/** Kafka's protocol has 15 bits for the length of a name. */
const NAME_BYTES_MAX = 32_767
/** Limit for the request line and the headers: the longest name with every byte escaped, and 16 KiB for the rest. */
export const HEAD_BYTES_MAX = 112 * 1024

/** Groups and transactional ids may have names that no path can hold: empty, `.`, `..`, or very long. */
export const NameQuery = Type.Object({
  name: Type.Optional(
    Type.String({
      maxLength: NAME_BYTES_MAX,
      description: 'the name, if no path can hold it; the path then has `-` in its place',
    }),
  ),
})

/** Returns the name of a request, which has it in the path or in {@link NameQuery}. */
export function nameIn(segment: string, { name }: { readonly name?: string }): string {
  return segment === '-' ? (name ?? segment) : segment
}

export type NamesGroup = {
  readonly params: { readonly groupId: string }
  readonly query: Static<typeof NameQuery>
}

/** Does the same for a call about a group or a queue. */
export function groupIn({ params, query }: NamesGroup): string {
  return nameIn(params.groupId, query)
}
