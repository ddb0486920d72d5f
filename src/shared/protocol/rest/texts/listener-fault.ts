type Listening = { readonly listeners: readonly { readonly name: string }[] }

/** Says which listeners of other brokers this one lacks; null: none. A client is told only of brokers that have its listener. */
export function listenerFault({ listeners }: Listening, all: readonly Listening[]): string | null {
  const names = new Set(all.flatMap(broker => broker.listeners.map(({ name }) => name)))
  for (const { name } of listeners) names.delete(name)
  if (names.size === 0) return null
  if (listeners.length === 0)
    return "has no listener, so Kafka's clients cannot use the partitions that it leads"
  return `lacks the listener ${[...names].join(', ')} that others have, so clients there cannot use the partitions that it leads`
}
