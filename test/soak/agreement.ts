import { readFrom } from '../harness/http.ts'
import type { NodeProcess } from '../harness/node-process.ts'

/** Compares version and state hash of all nodes, from linearizable reads. Returns a violation if they are not the same. */
export async function disagreements(nodes: readonly NodeProcess[]): Promise<string[]> {
  const hashes = new Map<string, number[]>()
  for (const node of nodes) {
    const { version, stateHash } = await readFrom(node, '/api/v1/metadata/sync?consistency=linearizable')
    const state = `version ${version}, hash ${stateHash}`
    hashes.set(state, [...(hashes.get(state) ?? []), node.entry.id])
  }
  return hashes.size === 1 ? [] : [`the nodes disagree: ${JSON.stringify([...hashes])}`]
}
