import type { Intent, Outcome, Proposer, Write } from './proposer.ts'

/** Limit for partitions that one command moves or gives leaders. A larger command would hold up every node that applies it. */
export const PARTITIONS_PER_COMMAND = 1_000

export type Part<T> = { readonly some: readonly T[]; readonly outcome: Outcome }

/**
 * Submits one write about named partitions as several commands. `all` must be the same when the write is repeated. When one command fails, those before it stay
 * done: a repeat of the write with its idempotency key gets their results and does the rest.
 */
export async function submitInParts<T>(
  proposer: Proposer,
  write: Write,
  all: readonly T[],
  decide: (some: readonly T[]) => Intent,
): Promise<Part<T>[]> {
  const parts: Part<T>[] = []
  const end = proposer.now() + write.timeoutMs
  for (const [i, some] of inParts(all).entries()) {
    const timeoutMs = Math.max(1, end - proposer.now())
    parts.push({
      some,
      outcome: await proposer.submit({ ...partOf(write, i), timeoutMs }, () => decide(some)),
    })
  }
  return parts
}

/** Returns at least one part, even if it is empty. */
export function inParts<T>(all: readonly T[]): (readonly T[])[] {
  const parts = [all.slice(0, PARTITIONS_PER_COMMAND)]
  for (let i = PARTITIONS_PER_COMMAND; i < all.length; i += PARTITIONS_PER_COMMAND)
    parts.push(all.slice(i, i + PARTITIONS_PER_COMMAND))
  return parts
}

/** Each command has a key of its own. No client can send a key with a tab in it. */
function partOf(write: Write, i: number): Write {
  const { idempotency } = write
  if (i === 0 || idempotency === undefined) return write
  return { ...write, idempotency: { ...idempotency, key: `${idempotency.key}\t${i}` } }
}
