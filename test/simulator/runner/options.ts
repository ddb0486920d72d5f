import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { readNumber } from '../../harness/number-option.ts'
import type { Parts } from '../coverage.ts'
import { ALL_FEATURES, type Feature } from '../features.ts'

export type Options = Parts & {
  /** The first seed. */
  readonly seed: number
  readonly seeds: number
  readonly minutes: number
  readonly nodes: number | null
  readonly workers: number
  readonly trace: boolean
  readonly json: boolean
  readonly keepGoing: boolean
  readonly help: boolean
}

export const HELP = `Runs whole clusters of metadata nodes in one process, on a virtual clock, network and disk, and breaks them.
One seed is one run, and the same run every time.

Usage: npm run simulate -- [OPTION ...]

  --seeds N      how many runs (default 100; 1 when --seed is given)
  --minutes M    as many runs as fit in M minutes, instead of --seeds
  --seed S       the first seed (default: drawn); alone, that one run
  --nodes K      metadata nodes, 1 to 7 (default: as each seed draws)
  --brokers N    the whole system: a controller at work, and N storage nodes with logs, 2 to 9 (default: none)
  --draw LIST    the features that a seed may draw, with commas between them, or none (default: all, from --brokers 3 on)
  --joins        metadata nodes that join by themselves: disks are lost and return, and the quorum grows
  --trace        tell the run, one line per event, with virtual time
  --workers W    processes (default: one for each core)
  --keep-going   do not stop at the first failure
  --json         the result as JSON on standard output
  --help         this text

Features of runs with storage nodes. Each seed draws some, and a flag gives one to every seed:

  --clients      consumer groups and transactions, whose members die and fall silent
  --queues       queues with workers over HTTP, limits, dead letters, delayed, unique and repeating jobs, and an operator
  --shares       clients, and share groups with backoffs, dead letters, limits and resets; delayed records
  --copies       clients, and dmq copy, which backs the cluster up and copies its topics while it is killed
  --schemas      each storage node registers, deletes and reads schemas
  --hosts        the storage nodes share three machines; best with --brokers 6
  --clones       a copy of all volumes runs beside the cluster, with the same key
  --tiers        tiered topics, and a bucket whose requests fail; with clients, a snapshot is restored twice
  --upgrades     metadata.version is raised amid the faults
  --flows        flows over two queues, which an operator retries, redrives, cancels and purges; memory runs short
  --keys         a fair queue, whose keys have limits and are paused and held; an ordered one with sends and records
  --subscriptions  a queue with a cursor, whose topic is cut, or deleted and made again
  --steps        jobs that store steps, sleep, wait for signals and publish events; their workers take batches

Examples:
  npm run simulate -- --seeds 300
  npm run simulate -- --minutes 30 --keep-going
  npm run simulate -- --seed 12345 --trace
  npm run simulate -- --seeds 100 --nodes 5 --json
  npm run simulate -- --brokers 5 --seeds 200
  npm run simulate -- --brokers 4 --clients --seeds 200
  npm run simulate -- --brokers 4 --copies --draw none --seeds 50
`

export function readOptions(args: readonly string[]): Options | { wrong: string } {
  try {
    return checked(parse(args))
  } catch (error) {
    return { wrong: `${(error as Error).message}. See --help.` }
  }
}

function parse(args: readonly string[]) {
  const text = { type: 'string' } as const
  const flag = { type: 'boolean', default: false } as const

  return parseArgs({
    args: [...args],
    options: {
      seeds: text,
      minutes: text,
      seed: text,
      nodes: text,
      brokers: text,
      clients: flag,
      copies: flag,
      schemas: flag,
      queues: flag,
      shares: flag,
      hosts: flag,
      clones: flag,
      tiers: flag,
      upgrades: flag,
      flows: flag,
      keys: flag,
      subscriptions: flag,
      steps: flag,
      draw: text,
      joins: flag,
      workers: text,
      trace: flag,
      'keep-going': flag,
      json: flag,
      help: flag,
    },
  }).values
}

function checked(values: ReturnType<typeof parse>): Options {
  const minutes = number('minutes', values.minutes, 0, 100_000) ?? 0
  const seed = number('seed', values.seed, 0, Number.MAX_SAFE_INTEGER)
  const standard = minutes > 0 ? Number.POSITIVE_INFINITY : seed === null ? 100 : 1
  const brokers = number('brokers', values.brokers, 2, 9)
  const forced = ALL_FEATURES.filter(name => values[name])
  const hasCapacity = (brokers ?? 0) >= 3
  const allowed = values.draw === undefined ? ALL_FEATURES.filter(() => hasCapacity) : featuresIn(values.draw)
  const [needy] = [...forced, ...allowed]
  if (needy !== undefined && !hasCapacity) throw new Error(`--${needy} wants --brokers 3 or more`)
  if (values.joins && brokers !== null) throw new Error('--joins runs without --brokers')

  return {
    seed: seed ?? Math.floor(Math.random() * 1e9),
    seeds: number('seeds', values.seeds, 1, 1e9) ?? standard,
    minutes,
    nodes: number('nodes', values.nodes, 1, 7),
    brokers,
    forced,
    allowed,
    joins: values.joins,
    workers: number('workers', values.workers, 1, 256) ?? availableParallelism(),
    trace: values.trace,
    json: values.json,
    keepGoing: values['keep-going'],
    help: values.help,
  }
}

function featuresIn(list: string): Feature[] {
  const names = list === 'none' ? [] : list.split(',')
  const unknown = names.find(name => !ALL_FEATURES.includes(name as Feature))
  if (unknown !== undefined)
    throw new Error(`--draw names ${unknown}; expected none, or some of ${ALL_FEATURES}`)
  return ALL_FEATURES.filter(name => names.includes(name))
}

function number(name: string, text: string | undefined, least: number, most: number): number | null {
  return text === undefined ? null : readNumber(name, text, least, most)
}
