import { FatalError } from 'dmq-wire/base/errors'
import { addressOf, hostPort } from 'dmq-wire/base/node-address'
import { KAFKA_LISTENER } from '../../storage-node/broker/listener.ts'
import type { Options } from '../options/options.ts'
import type { Place } from './place.ts'
import type { ServerFlags } from './server-command.ts'
import type { StorageSlot } from './storage-slots.ts'

const KAFKA_PORT = 9092
const PORT_MAX = 65_535
const LISTENER_PORT = /(?<=:)\d+(?=\s*(?:,|$))/g

type PortFlags = Pick<
  ServerFlags,
  'advertise' | 'advertiseStep' | 'outsidePort' | 'storagePort' | 'metadataPort' | 'healthPort'
>
type ListenerOptions = Pick<Options, 'kafkaPort' | 'listeners' | 'advertisedListeners'>

/** The listeners of a server's first storage node, in the form of a node's options. `host`: where it listens. Throws {@link FatalError}. */
export function listenersOf(
  { advertise, advertiseStep = 0, outsidePort }: PortFlags,
  { kafkaPort, listeners, advertisedListeners }: ListenerOptions,
  place: Place,
  host: string,
): ListenerOptions {
  const port = kafkaPort ?? KAFKA_PORT
  if (advertise === undefined)
    return { kafkaPort: listeners === null ? port : null, listeners, advertisedListeners }
  if (listeners !== null)
    throw new FatalError('--advertise adds a listener, and there are --listeners: give one of the two')
  const outside = /:\d+$/.test(advertise) ? addressOf(`http://${advertise}`) : null
  if (outside === null)
    throw new FatalError(
      `--advertise is ${JSON.stringify(advertise)}; an address at which clients reach this server is expected, such as kafka.example.org:31092`,
    )
  const advertised = outside.port + (place.id - 1) * advertiseStep
  if (advertised > PORT_MAX)
    throw new FatalError(
      `server ${place.id} would advertise port ${advertised}, and the highest is ${PORT_MAX}. Lower --advertise-step, or the port of --advertise`,
    )
  const both = (inside: string, other: string): string => `${KAFKA_LISTENER}://${inside},OUTSIDE://${other}`
  return {
    kafkaPort: null,
    listeners: both(hostPort(host, port), hostPort(host, outsidePort)),
    advertisedListeners: both(hostPort(place.host, port), hostPort(outside.host, advertised)),
  }
}

/** Returns the flags that give a node its listeners. Throws {@link FatalError}. */
export function listenerArguments(first: ListenerOptions, slot: StorageSlot): string[] {
  const flag = (name: string, text: string | null): string[] =>
    text === null ? [] : [name, text.replaceAll(LISTENER_PORT, port => `${shifted(Number(port), slot)}`)]
  return [
    ...(first.kafkaPort === null ? [] : ['--kafka-port', `${shifted(first.kafkaPort, slot)}`]),
    ...flag('--listeners', first.listeners),
    ...flag('--advertised-listeners', first.advertisedListeners),
  ]
}

/** Refuses ports that two nodes would want. One of them would end at every start. */
export function refuseSharedPorts(
  flags: PortFlags,
  first: ListenerOptions,
  slots: readonly StorageSlot[],
): void {
  const ofFirst = [
    flags.storagePort,
    first.kafkaPort ?? 0,
    ...(first.listeners?.match(LISTENER_PORT) ?? []).map(Number),
  ]
  const owners = new Map([[flags.metadataPort, 'the metadata node']])
  const claim = (port: number, owner: string): void => {
    const other = owners.get(port) ?? owner
    if (port !== 0 && other !== owner)
      throw new FatalError(
        `${other} and ${owner} would both have port ${port}: each further storage node adds 10 to the ports of the first. Choose other ports`,
      )
    owners.set(port, owner)
  }
  if (flags.healthPort !== undefined) claim(flags.healthPort, '--health-port')
  for (const slot of slots) for (const port of ofFirst) claim(shifted(port, slot), `storage node ${slot.id}`)
}

/** Port 0 stands for any free port, and stays. */
function shifted(port: number, { id, portShift }: StorageSlot): number {
  if (port === 0 || portShift === 0) return port
  if (port + portShift <= PORT_MAX) return port + portShift
  throw new FatalError(
    `storage node ${id} would have port ${port + portShift}, and the highest is ${PORT_MAX}. Give a lower one than ${port}`,
  )
}
