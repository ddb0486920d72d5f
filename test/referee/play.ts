import type { AnyApi } from '../../src/shared/protocol/kafka/apis/api.ts'
import { Stage, type Step } from './stage.ts'
import type { Extras, System } from './systems.ts'

export type Case = {
  readonly name: string
  /** Left out: one. */
  readonly brokers?: 2
  /** True: it changes what holds for all, so no other case runs beside it. */
  readonly isAlone?: true
  /** True or false: it is played only on clusters with rights, or only on those without. */
  readonly hasRights?: boolean
  /** True: it needs tiered storage, which Kafka then has in a folder. */
  readonly hasTiers?: true
  readonly play: (stage: Stage) => Promise<unknown>
}

/** Steps by the name of their case. */
export type Transcripts = Record<string, readonly Step[]>

const AT_A_TIME = 6

/** Makes a case for each of these versions of an API, and for its oldest and newest one. */
export function inVersions(
  api: AnyApi,
  between: readonly number[],
  name: string,
  play: (stage: Stage, version: number) => Promise<unknown>,
): Case[] {
  // Kafka advertises older versions of Produce than it serves, and so does DMQ.
  const oldest = api.name === 'Produce' ? 3 : api.versions.min
  return [...new Set([oldest, ...between, api.versions.max])].map(version => ({
    name: `${api.name} ${version}, ${name}`,
    play: stage => play(stage, version),
  }))
}

/** A case that cannot go on, because an answer was not as it needs it, ends with a step that says so. */
export async function playCase(
  system: System,
  { play }: Pick<Case, 'play'>,
  prefix?: string,
): Promise<Step[]> {
  const stage = new Stage(system, prefix)
  await play(stage).catch((error: Error) =>
    stage.steps.push({ name: 'the case broke off', fields: { why: error.message } }),
  )
  stage.close()
  return stage.steps
}

export async function warmUp(system: System): Promise<void> {
  const stage = new Stage(system)
  await stage.warmUp().finally(() => stage.close())
}

export async function playAll(system: System, cases: readonly Case[]): Promise<Transcripts> {
  const steps = new Map<Case, Step[]>()
  const work = async (queue: Case[]): Promise<void> => {
    for (let one = queue.shift(); one !== undefined; one = queue.shift())
      steps.set(one, await playCase(system, one))
  }
  const together = cases.filter(({ isAlone }) => !isAlone)
  await Promise.all(Array.from({ length: AT_A_TIME }, () => work(together)))
  await work(cases.filter(({ isAlone }) => isAlone))
  return Object.fromEntries(cases.map(one => [one.name, steps.get(one)!]))
}

/** Plays cases on clusters of the sizes that they need. */
export async function playOn(
  start: (brokers: number, hasRights: boolean, extras: Extras) => Promise<System>,
  cases: readonly Case[],
  hasRights = false,
): Promise<Transcripts> {
  const transcripts: Transcripts = {}
  for (const some of Map.groupBy(cases, ({ brokers = 1, hasTiers }) => `${brokers} ${hasTiers}`).values()) {
    const { brokers = 1, hasTiers = false } = some[0]!
    await using system = await start(brokers, hasRights, { hasTiers })
    await warmUp(system)
    Object.assign(transcripts, await playAll(system, some))
  }
  return transcripts
}
