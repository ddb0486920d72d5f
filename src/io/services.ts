import { readFileSync } from 'node:fs'
import { FatalError, lineOf } from '../base/errors.ts'
import { addressOf, hostFault, httpUrl, type NodeAddress, plainHost } from '../base/node-address.ts'

/** One process of the cluster, as `services.json` names it. */
export type Service = {
  readonly id: number
  readonly host: string
  readonly port: number
  readonly url: string
  readonly rack: string | null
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

/** Reads `services.json` in either of its two shapes. Every mistake stops the start with one clear line. */
export function readServices(path: string): Services {
  return parseServices(jsonIn(path), path)
}

function jsonIn(path: string): unknown {
  try {
    return JSON.parse(readFileSync(path, 'utf8'))
  } catch (error) {
    const how = error instanceof SyntaxError ? 'is no JSON' : 'cannot be read'
    // The parser quotes the file, which may be the key file by mistake.
    const cause = lineOf(error).replace(/^Unexpected token .*/s, 'a character stands where JSON has none')
    throw new FatalError(`${path}: ${how} (${cause}). Name the file with --services or DMQ_SERVICES.`)
  }
}

export function parseServices(json: unknown, path: string): Services {
  const root = object(json, path)
  const nested = 'services' in root
  const lists = nested ? object(root.services, `${path}: services`) : root
  const [metadataKey, storageKey] = nested
    ? ['metadata-services', 'storage-services']
    : ['metadataServices', 'storageServices']

  onlyKeys(root, nested ? ['services', 'controller'] : [metadataKey, storageKey, 'controller'], path)
  onlyKeys(lists, nested ? [metadataKey, storageKey] : [metadataKey, storageKey, 'controller'], path)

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
  if (!Array.isArray(value))
    throw new FatalError(`${at}: expected a list of services, got ${JSON.stringify(value)}`)
  const services = value.map((item, i) => service(item, pairKey, `${at}[${i}]`))
  for (const [i, { id }] of services.entries()) {
    if (services.findIndex(other => other.id === id) !== i)
      throw new FatalError(`${at}: id ${id} is there twice`)
  }
  return services
}

function service(value: unknown, pairKey: string, at: string): Service {
  const item = object(value, at)
  const listenerKeys = pairKey === 'pairedMetadataServiceId' ? ['listeners', 'advertisedListeners'] : []
  onlyKeys(item, ['id', 'host', 'port', 'url', 'rack', pairKey, ...listenerKeys], at)

  const id = wholeNumber(item.id, `${at}.id`, 0, 2 ** 31 - 1)
  const { host, port } = address(item, at)
  const rack = item.rack === undefined ? null : text(item.rack, `${at}.rack`)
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
    ...Object.fromEntries(listeners.map(key => [key, text(item[key], `${at}.${key}`)])),
  }
}

/** Returns the address from `url`, or from `host` and `port`. If both are given they must agree. */
function address(item: Json, at: string): NodeAddress {
  const given = {
    host: item.host === undefined ? null : hostOf(text(item.host, `${at}.host`), `${at}.host`),
    port: item.port === undefined ? null : wholeNumber(item.port, `${at}.port`, 1, 65_535),
  }

  if (item.url === undefined) {
    if (given.host === null || given.port === null)
      throw new FatalError(`${at}: expected url, or host and port`)
    return { host: given.host, port: given.port }
  }

  const url = parseUrl(text(item.url, `${at}.url`), `${at}.url`)
  // URL writes hosts in lower case; upper case means nothing in them.
  const hostDiffers = given.host !== null && given.host.toLowerCase() !== url.host
  if (hostDiffers || (given.port !== null && given.port !== url.port)) {
    throw new FatalError(
      `${at}: url says ${url.host}:${url.port}, host and port say ${given.host ?? url.host}:${given.port ?? url.port}`,
    )
  }
  return url
}

function hostOf(given: string, at: string): string {
  const fault = hostFault(given)
  if (fault === null) return plainHost(given)
  throw new FatalError(`${at}: ${JSON.stringify(given)} ${fault}`)
}

function parseUrl(given: string, at: string): NodeAddress {
  const address = addressOf(given)
  if (address !== null) return address
  throw new FatalError(`${at}: ${JSON.stringify(given)} is not of the form http://host:port`)
}

function checkPairs(from: readonly Service[], to: readonly Service[], at: string, other: string): void {
  for (const { id, pairedId } of from) {
    if (pairedId === null || to.some(service => service.id === pairedId)) continue
    throw new FatalError(`${at}: service ${id} is paired with ${pairedId}, which ${other} does not have`)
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
  return wholeNumber(controller.electionTimeoutMs, `${at}.electionTimeoutMs`, 50, 600_000)
}

function object(value: unknown, at: string): Json {
  if (value !== null && typeof value === 'object' && !Array.isArray(value)) return value as Json
  throw new FatalError(`${at}: expected an object, got ${JSON.stringify(value)}`)
}

function onlyKeys(value: Json, keys: readonly string[], at: string): void {
  const unknown = Object.keys(value).find(key => !keys.includes(key))
  if (unknown !== undefined)
    throw new FatalError(`${at}: unknown key ${JSON.stringify(unknown)}; expected ${keys.join(', ')}`)
}

function text(value: unknown, at: string): string {
  if (typeof value === 'string' && value.length > 0) return value
  throw new FatalError(`${at}: expected a text, got ${JSON.stringify(value)}`)
}

function wholeNumber(value: unknown, at: string, min: number, max: number): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value
  throw new FatalError(`${at}: expected a whole number from ${min} to ${max}, got ${JSON.stringify(value)}`)
}
