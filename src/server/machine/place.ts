import { FatalError } from 'dmq-wire/base/errors'
import { hostFault, plainHost } from 'dmq-wire/base/node-address'
import { isIpAddress } from '../../shared/io/ip-address.ts'

/** The place of a server in its cluster. */
export type Place = {
  /** Names of the servers that vote, in the order of their ids. Empty: this server is alone. */
  readonly voters: readonly string[]
  /** From 1 on. Its metadata node has this id, and its first storage node {@link STORAGE_IDS} more. */
  readonly id: number
  /** The name at which other servers and clients reach it. */
  readonly host: string
}

export const STORAGE_IDS = 100
/** Each further storage node of a server has an id that is so much higher: 101, 1101, 2101. */
export const ID_STEP = 1_000
export const STORAGE_NODES_MAX = 64

/** Returns the id of a storage node of a server. `index` counts from 0. Throws {@link FatalError}. */
export function storageIdOf(serverId: number, index: number): number {
  if (index > 0 && serverId >= ID_STEP)
    throw new FatalError(
      `this is server ${serverId}; a server with several storage nodes needs an id below ${ID_STEP}, or their ids would be those of another server's`,
    )
  return STORAGE_IDS + serverId + index * ID_STEP
}

/** Throws {@link FatalError}. */
export function checkedNodeCount(count: number): number {
  if (count >= 1 && count <= STORAGE_NODES_MAX) return count
  throw new FatalError(`${count} storage nodes are asked for; a server runs 1 to ${STORAGE_NODES_MAX}`)
}

/** Finds a server's place by its name. `id`: the one that was given; null: none was. Throws {@link FatalError}. */
export function placeOf(votersText: string | null, name: string, id: number | null): Place {
  const voters = (votersText ?? '')
    .split(/[\s,]+/)
    .filter(one => one !== '')
    .map(one => checked(one, '--voters'))
  const own = checked(name, '--name')
  if (votersText !== null && voters.length === 0)
    throw new FatalError('--voters is empty; names with commas between them are expected')
  const twice = voters.find((one, i) => voters.indexOf(one) !== i)
  if (twice !== undefined) throw new FatalError(`--voters names ${twice} twice`)

  const at = voters.length === 0 ? 0 : indexIn(voters, own)
  if (at < 0) return { voters, id: furtherId(voters, own, id), host: own }
  if (id !== null && id !== at + 1)
    throw new FatalError(
      `--id is ${id}, and the place of ${own} among the voters gives ${at + 1}: leave --id out`,
    )
  return { voters, id: at + 1, host: voters[at] ?? own }
}

function checked(name: string, option: string): string {
  const fault = hostFault(name)
  if (fault !== null) throw new FatalError(`${option}: ${JSON.stringify(name)} ${fault}`)
  return plainHost(name).toLowerCase()
}

/** A machine often knows itself without its domain, or with one that the list leaves out. */
function indexIn(voters: readonly string[], name: string): number {
  if (voters.includes(name) || isIpAddress(name)) return voters.indexOf(name)
  const alike = voters.filter(
    one => !isIpAddress(one) && (one.startsWith(`${name}.`) || name.startsWith(`${one}.`)),
  )
  if (alike.length > 1) throw new FatalError(`${name} may be ${alike.join(' or ')}: say which with --name`)
  return voters.indexOf(alike[0]!)
}

function furtherId(voters: readonly string[], name: string, given: number | null): number {
  // Kubernetes counts its pods from 0.
  const shift = numberIn(voters[0]!) === 0 ? 1 : 0
  const isNumbered = voters.every((one, i) => numberIn(one) === i + 1 - shift)
  const id = given ?? (isNumbered ? numberIn(name) + shift : Number.NaN)
  if (id > voters.length && id < 2 ** 31 - STORAGE_IDS) return id
  const cause =
    given === null ? 'and its name gives no id' : `and --id ${given} is not an id of a further server`
  throw new FatalError(
    `${name} is none of the voters ${voters.join(', ')}, ${cause}. Give --id ${voters.length + 1} or a higher one that no server has, or --name if it is a voter`,
  )
}

/** Returns the number with which the first label of a name ends; NaN: there is none. */
function numberIn(name: string): number {
  return isIpAddress(name) ? Number.NaN : Number(/^[^.]*?(\d+)(\.|$)/.exec(name)?.[1])
}
