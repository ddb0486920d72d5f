import type { Image } from '../../shared/metadata/image.ts'

/** Name of the listener, if a storage node has one without a name. */
export const KAFKA_LISTENER = 'KAFKA'

/** Returns the address at which clients of a listener reach the broker. Null: they cannot reach it now. */
export function kafkaAddressOf(
  image: Image,
  brokerId: number,
  listenerName: string,
): { readonly host: string; readonly port: number } | null {
  const listener = image.broker(brokerId)?.listeners.find(({ name }) => name === listenerName)
  if (listener === undefined || !image.isActive(brokerId)) return null
  return { host: listener.host, port: listener.port }
}
