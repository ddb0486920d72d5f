import type { Chance } from '../harness/chance.ts'
import type { Cluster } from '../harness/cluster.ts'
import type { Operation } from '../harness/linearizability.ts'

/** A register: a topic, whose retention is written and read. */
export type Input = { readonly register: string; readonly write: number | null }
/** Output of a read: the value that it saw. Output of a write: it was acknowledged, and the value is null. */
export type Output = { readonly value: number | null }
export type Recorded = Operation<Input, Output>

const ANSWER_MS = 5_000
export const REGISTERS = ['r0', 'r1', 'r2', 'r3', 'r4', 'r5'] as const

/** One client: it asks any node, one thing after the other, and writes down what it was told and when. */
export async function client(
  cluster: Cluster,
  chance: Chance,
  values: Iterator<number>,
  over: () => boolean,
): Promise<Recorded[]> {
  const history: Recorded[] = []
  while (!over()) {
    const register = chance.pick(REGISTERS)
    const write = chance.happens(0.5) ? values.next().value! : null
    const { url } = chance.pick(cluster.metadata)
    const calledAt = performance.now()
    const answer = write === null ? await read(url, register) : await put(url, register, write)
    const returnedAt = performance.now()
    if (answer === 'nothing done') {
      await new Promise(resolve => setTimeout(resolve, 10))
      continue
    }
    const known = answer !== 'unknown'
    history.push({
      input: { register, write },
      output: known ? answer : null,
      calledAt,
      returnedAt: known ? returnedAt : Number.POSITIVE_INFINITY,
    })
  }
  return history
}

type Answer = Output | 'nothing done' | 'unknown'

async function put(url: string, register: string, value: number): Promise<Answer> {
  try {
    const response = await fetch(`${url}/api/v1/metadata/topics/${register}?timeoutMs=${ANSWER_MS}`, {
      method: 'PATCH',
      headers: { 'content-type': 'application/json', prefer: 'forward' },
      body: JSON.stringify({ config: { 'retention.ms': value } }),
      signal: AbortSignal.timeout(2 * ANSWER_MS),
    })
    await response.text()
    if (response.status === 200) return { value: null }
    // By the REST contract, status 503 means that nothing was done. After a 504, the write may have been done.
    return response.status === 503 ? 'nothing done' : 'unknown'
  } catch (error) {
    const refused = (error as { cause?: { code?: string } }).cause?.code === 'ECONNREFUSED'
    return refused ? 'nothing done' : 'unknown'
  }
}

async function read(url: string, register: string): Promise<Answer> {
  try {
    const query = `consistency=linearizable&timeoutMs=${ANSWER_MS}`
    const response = await fetch(`${url}/api/v1/metadata/topics/${register}?${query}`, {
      signal: AbortSignal.timeout(2 * ANSWER_MS),
    })
    const { config } = (await response.json()) as { config?: Record<string, string> }
    if (response.status !== 200) return 'nothing done'
    const value = config?.['retention.ms']
    return { value: value === undefined ? null : Number(value) }
  } catch {
    return 'nothing done'
  }
}
