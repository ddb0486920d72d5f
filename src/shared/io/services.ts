import { FatalError, lineOf, messageOf } from 'dmq-wire/base/errors'
import { addressOf, hostFault, httpUrl, type NodeAddress, plainHost } from 'dmq-wire/base/node-address'
import type { Measure } from 'dmq-wire/base/units'
import { parseAmount } from 'dmq-wire/base/units'
import { readTextFile } from 'dmq-wire/io/text-file'
import { linesOfJson } from '../base/json-places.ts'

/** One process of the cluster, as `services.json` names it. */
export type Service = {
  readonly id: number
  readonly host: string
  readonly port: number
  readonly url: string
  readonly rack: string | null
  /** Of a storage node: the id of the first one on its machine. */
  readonly hostId?: number
  readonly pairedId: number | null
  /** Listeners of a storage node, for Kafka's clients; see `kafka-listeners.ts`. */
  readonly listeners?: string
  readonly advertisedListeners?: string
}

/** The cluster as configured: addresses, and the voters of an empty cluster. */
export type Services = {
  readonly metadata: readonly Service[]
  readonly storage: readonly Service[]
  readonly electionTimeoutMs: number | null
}

type Json = Record<string, unknown>

/** A mistake at a place of the file, such as `services.json: storage-services[0].port`. */
function mistake(at: string, text: string): FatalError {
  return new FatalError(`${at}: ${text}`, { cause: at })
}

/** Reads `services.json` in either of its two shapes. Every mistake stops the start with one clear line. `warn` hears of what looks like a slip. */
export function readServices(path: string, warn: (text: string) => void = () => {}): Services {
  const unreadable = (how: string): FatalError =>
    new FatalError(`${path}: ${how}. Name the file with --services or DMQ_SERVICES.`)
  let text: string
  try {
    text = readTextFile(path)
  } catch (error) {
    throw unreadable(`cannot be read (${lineOf(error)})`)
  }

  const places = linesOfJson(text)
  if ('cause' in places) throw unreadable(`is not valid JSON (line ${places.line}: ${places.cause})`)
  for (const { line, cause } of places.repeated)
    warn(`${path}: line ${line}: ${cause}, and only the later one counts`)
  try {
    const services = parseServices(JSON.parse(text), path)
    for (const slip of rackSlips(services.storage)) warn(`${path}: ${slip}`)
    return services
  } catch (error) {
    const place = `${(error as Error).cause}`.slice(`${path}: `.length)
    const line = place === '' ? undefined : (places.lines.get(place) ?? places.lines.get(`services.${place}`))
    throw line === undefined ? error : new FatalError(`${messageOf(error)} (line ${line})`)
  }
}

function rackSlips(storage: readonly Service[]): string[] {
  const racks = [...new Set(storage.flatMap(({ rack }) => rack ?? []))]
  const alike = Map.groupBy(racks, rack => rack.toLowerCase().replace(/[\s_-]/g, '')).values()
  const without = storage.filter(({ rack }) => rack === null).map(({ id }) => id)
  return [
    ...[...alike]
      .filter(names => names.length > 1)
      .map(
        names =>
          `racks ${names.map(name => JSON.stringify(name)).join(' and ')} look alike, and count as different racks`,
      ),
    ...(racks.length > 0 && without.length > 0
      ? [`some storage nodes have a rack, and these have none: ${without.join(', ')}`]
      : []),
  ]
}

export function parseServices(json: unknown, path: string): Services {
  const root = object(json, path)
  const nested = 'services' in root
  const lists = nested ? object(root.services, `${path}: services`) : root
  const [metadataKey, storageKey] = nested
    ? ['metadata-services', 'storage-services']
    : ['metadataServices', 'storageServices']

  onlyKeys(root, nested ? ['services', 'controller'] : [metadataKey, storageKey, 'controller'], path, ': ')
  if (nested) onlyKeys(lists, [metadataKey, storageKey], path, ': ')

  const metadata = serviceList(lists[metadataKey], 'pairedStorageServiceId', `${path}: ${metadataKey}`)
  const storage = serviceList(lists[storageKey] ?? [], 'pairedMetadataServiceId', `${path}: ${storageKey}`)
  if (metadata.length === 0)
    throw new FatalError(`${path}: ${metadataKey} is empty; at least one metadata node is needed`)

  checkPairs(storage, metadata, `${path}: ${storageKey}`, metadataKey)
  checkPairs(metadata, storage, `${path}: ${metadataKey}`, storageKey)
  checkAddresses([...metadata, ...storage], path)

  return { metadata, storage, electionTimeoutMs: electionTimeout(root.controller, `${path}: controller`) }
}

function serviceList(value: unknown, pairKey: string, at: string): Service[] {
  if (!Array.isArray(value)) throw mistake(at, `expected a list of services, got ${JSON.stringify(value)}`)
  const services = value.map((item, i) => service(item, pairKey, `${at}[${i}]`))
  for (const [i, { id }] of services.entries()) {
    if (services.findIndex(other => other.id === id) !== i) throw mistake(at, `id ${id} is there twice`)
  }
  return services
}

function service(value: unknown, pairKey: string, at: string): Service {
  const item = object(value, at)
  const isStorage = pairKey === 'pairedMetadataServiceId'
  const listenerKeys = isStorage ? ['listeners', 'advertisedListeners'] : []
  onlyKeys(
    item,
    ['id', 'host', 'port', 'url', 'rack', pairKey, ...listenerKeys, ...(isStorage ? ['hostId'] : [])],
    at,
  )

  const id = wholeNumber(item.id, `${at}.id`, 0, 2 ** 31 - 1)
  const { host, port } = address(item, at)
  const rack =
    item.rack == null ? null : text(typeof item.rack === 'number' ? `${item.rack}` : item.rack, `${at}.rack`)
  const pairedId =
    item[pairKey] === undefined ? null : wholeNumber(item[pairKey], `${at}.${pairKey}`, 0, 2 ** 31 - 1)
  const listeners = listenerKeys.filter(key => item[key] !== undefined)

  return {
    id,
    host,
    port,
    url: httpUrl(host, port),
    rack,
    pairedId,
    ...(item.hostId === undefined
      ? {}
      : { hostId: wholeNumber(item.hostId, `${at}.hostId`, 0, 2 ** 31 - 1) }),
    ...Object.fromEntries(listeners.map(key => [key, text(joined(item[key]), `${at}.${key}`)])),
  }
}

/** Returns the address from `url`, or from `host` and `port`. If both are given they must agree. */
function address(item: Json, at: string): NodeAddress {
  const given = {
    host: item.host === undefined ? null : hostOf(text(item.host, `${at}.host`), `${at}.host`),
    port: item.port === undefined ? null : wholeNumber(item.port, `${at}.port`, 1, 65_535),
  }

  if (item.url === undefined) {
    if (given.host === null || given.port === null) throw mistake(at, `expected url, or host and port`)
    return { host: given.host, port: given.port }
  }

  const url = parseUrl(text(item.url, `${at}.url`), `${at}.url`)
  // URL writes hosts in lower case; upper case means nothing in them.
  const hostDiffers = given.host !== null && given.host.toLowerCase() !== url.host
  if (hostDiffers || (given.port !== null && given.port !== url.port)) {
    throw mistake(
      at,
      `url says ${url.host}:${url.port}, host and port say ${given.host ?? url.host}:${given.port ?? url.port}`,
    )
  }
  return url
}

function hostOf(given: string, at: string): string {
  const fault = hostFault(given)
  if (fault === null) return plainHost(given)
  throw mistake(at, `${JSON.stringify(given)} ${fault}`)
}

function parseUrl(given: string, at: string): NodeAddress {
  const address = addressOf(given)
  if (address !== null) return address
  throw mistake(at, `${JSON.stringify(given)} is not of the form http://host:port`)
}

function checkPairs(from: readonly Service[], to: readonly Service[], at: string, other: string): void {
  for (const { id, pairedId } of from) {
    if (pairedId === null || to.some(service => service.id === pairedId)) continue
    throw mistake(at, `service ${id} is paired with ${pairedId}, which ${other} does not have`)
  }
}

function checkAddresses(services: readonly Service[], path: string): void {
  for (const [i, { url, id }] of services.entries()) {
    const before = services.slice(0, i).find(other => other.url === url)
    if (before !== undefined)
      throw new FatalError(`${path}: services ${before.id} and ${id} have the same address ${url}`)
  }
}

function electionTimeout(value: unknown, at: string): number | null {
  if (value === undefined) return null
  const controller = object(value, at)
  onlyKeys(controller, ['electionTimeoutMs'], at)
  if (controller.electionTimeoutMs === undefined) return null
  return wholeNumber(controller.electionTimeoutMs, `${at}.electionTimeoutMs`, 50, 600_000, 'ms')
}

function object(value: unknown, at: string): Json {
  if (value !== null && typeof value === 'object' && !Array.isArray(value)) return value as Json
  throw mistake(at, `expected an object, got ${JSON.stringify(value)}`)
}

/** `joint` stands between the place and the name of a key. */
function onlyKeys(value: Json, keys: readonly string[], at: string, joint = '.'): void {
  const unknown = Object.keys(value).find(key => !keys.includes(key))
  if (unknown === undefined) return
  const message = `${at}: unknown key ${JSON.stringify(unknown)}; expected ${keys.join(', ')}`
  throw new FatalError(message, { cause: `${at}${joint}${unknown}` })
}

function joined(value: unknown): unknown {
  return Array.isArray(value) && value.every(one => typeof one === 'string') ? value.join() : value
}

function text(value: unknown, at: string): string {
  if (typeof value !== 'string' || value.trim() === '')
    throw mistake(at, `expected a text, got ${JSON.stringify(value)}`)
  return value.trim()
}

function wholeNumber(
  given: unknown,
  at: string,
  min: number,
  max: number,
  measure: Measure | null = null,
): number {
  const value = typeof given === 'string' ? Number(parseAmount(given, measure) ?? Number.NaN) : given
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value
  throw mistake(at, `expected a whole number from ${min} to ${max}, got ${JSON.stringify(given)}`)
}
