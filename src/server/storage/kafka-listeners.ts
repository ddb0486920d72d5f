import { FatalError } from 'dmq-wire/base/errors'
import { hostFault, type NodeAddress, plainHost } from 'dmq-wire/base/node-address'
import type { Service } from '../../shared/io/services.ts'
import { KAFKA_LISTENER } from '../../storage-node/broker/listener.ts'
import type { Options } from '../options/options.ts'

/** A port at which a storage node serves Kafka's clients. */
export type KafkaListener = {
  readonly name: string
  /** The address of this machine that it listens at. */
  readonly host: string
  /** 0: any free port. */
  readonly port: number
  /** Address that clients are told. `port` null: the port that it got. */
  readonly advertised: { readonly host: string; readonly port: number | null }
}

/** Returns the listeners of a node. None: it serves no client of Kafka. Throws FatalError if the options make no sense. */
export function kafkaListeners(options: Options, self: Service): readonly KafkaListener[] {
  const listeners = options.listeners ?? self.listeners ?? null
  const advertised = options.advertisedListeners ?? self.advertisedListeners ?? null
  const own = plainHost(options.host ?? self.host)
  if (listeners === null) {
    if (advertised !== null)
      throw new FatalError(
        'advertised listeners are given, and no listeners: --listeners says where to listen',
      )
    if (options.kafkaPort === null) return []
    const port = { host: plainHost(self.host), port: null }
    return [{ name: KAFKA_LISTENER, host: own, port: options.kafkaPort, advertised: port }]
  }
  if (options.kafkaPort !== null)
    throw new FatalError('--kafka-port is one listener, and there are --listeners: give one of the two')

  const told = parseListeners(advertised ?? '', 'the advertised listeners')
  const all = parseListeners(listeners, 'the listeners')
  const stray = [...told.keys()].find(name => !all.has(name))
  if (stray !== undefined) throw new FatalError(`listener ${stray} is advertised, and nobody listens for it`)
  return Array.from(all, ([name, { host, port }]) => ({
    name,
    host: host || own,
    port,
    advertised: advertisedAt(name, told.get(name), host || own, plainHost(self.host)),
  }))
}

/** Returns the address that clients are told. By default it is where the node listens; or its name, if it listens at every address. */
function advertisedAt(
  name: string,
  told: NodeAddress | undefined,
  host: string,
  own: string,
): KafkaListener['advertised'] {
  if (told === undefined) return { host: hostFault(host) === null ? host : own, port: null }
  const fault = hostFault(told.host)
  if (fault !== null)
    throw new FatalError(`advertised listener ${name}: ${JSON.stringify(told.host)} ${fault}`)
  return { host: told.host, port: told.port === 0 ? null : told.port }
}

/** Parses `NAME://host:port`, with commas between them, as in Kafka's `listeners`. Returns them by name. A host that is left out is empty. */
function parseListeners(text: string, what: string): Map<string, NodeAddress> {
  const listeners = new Map<string, NodeAddress>()
  for (const one of text.split(',').map(part => part.trim())) {
    if (one === '') continue

    const [, name, host, port] = /^([\w.-]+):\/\/(\[[^\]]*\]|[^:/]*):(\d{1,5})$/.exec(one) ?? []
    if (name === undefined || Number(port) > 65_535)
      throw new FatalError(
        `${what}: expected NAME://host:port, such as KAFKA://0.0.0.0:9092, got ${JSON.stringify(one)}`,
      )
    if (listeners.has(name)) throw new FatalError(`${what}: ${name} is there twice`)

    listeners.set(name, { host: plainHost(host!), port: Number(port) })
  }
  return listeners
}
