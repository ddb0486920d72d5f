/** First id of a storage node on the wire. Metadata nodes keep their own ids, below it. */
export const FIRST_BROKER = 101

export const METADATA_PORT = 9091
export const STORAGE_PORT = 8081
export const KAFKA_PORT = 9092

/** On the wire, the nodes of a clone have their ids plus this. */
export const CLONE_OFFSET = 256

export function isOfClone(nodeId: number): boolean {
  return Math.floor(nodeId / CLONE_OFFSET) === 1
}

export function hostOf(nodeId: number): string {
  return `10.0.${Math.floor(nodeId / CLONE_OFFSET)}.${nodeId % CLONE_OFFSET}`
}

export function metadataUrl(nodeId: number): string {
  return `http://${hostOf(nodeId)}:${METADATA_PORT}`
}

/** Returns the node and the path, with its query, of an address as above. */
export function nodeAt(url: string): { nodeId: number; path: string } {
  const { hostname, pathname, search } = new URL(url)
  const [, , network, host] = hostname.split('.').map(Number)
  return { nodeId: network! * CLONE_OFFSET + host!, path: `${pathname}${search}` }
}
