import assert from 'node:assert/strict'
import { ask } from '../harness/http.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'

/** Waits until a storage node below the floor has said what to do, in its log and to its probe. */
export async function namesTheRemedy(node: NodeProcess, level: number): Promise<void> {
  const remedy = new RegExp(`metadata.version is ${level},.*dmq features upgrade`)
  await until(`storage node ${node.entry.id} names the remedy`, async () => remedy.test(node.output))
  const { status, body } = await ask('GET', `${node.url}/health/ready`)
  assert.equal(status, 503)
  assert.match(body.reasons.join(), remedy)
}

/** A write is refused with the remedy. If it waited, it would be stored after its sender has given up. */
export async function refusesWrites(node: NodeProcess, topic: string): Promise<void> {
  const response = await fetch(`${node.url}/api/v1/storage/records/${topic}`, {
    method: 'POST',
    headers: { 'content-type': 'application/x-ndjson' },
    body: '{"value":"refused"}\n',
  })
  assert.equal(response.status, 503)
  assert.match(await response.text(), /dmq features upgrade/)
}
