import assert from 'node:assert/strict'
import { after, before, type TestContext, test } from 'node:test'
import type { Route } from 'dmq-wire/rest/route'
import * as routes from '../../src/shared/protocol/rest/routes.ts'
import { Cluster } from '../harness/cluster.ts'
import fc from '../harness/fast-check.ts'
import { type Answer, ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { assertError, assertSound, RAFT, send, sendProved, settled, stateOf, unchanged } from './contract.ts'
import {
  faultOf,
  type Operation,
  oddRequest,
  operationsOf,
  type Request,
  targetOf,
  undocumented,
  validRequest,
} from './openapi.ts'

/**
 * Random requests from the OpenAPI documents of both kinds of nodes. Replay a run, or make a longer one:
 *
 *     SEED=17 RUNS=5000 node --test test/api/fuzz.cluster.test.ts
 */
const SEED = Number(process.env.SEED ?? 1)
const RUNS = Number(process.env.RUNS ?? 700)

let cluster: Cluster
let operations: Operation[]
/** Those of the schema registry take what they do not know, and have the errors of Confluent's API. */
let ofRegistry: Operation[]

before(async () => {
  cluster = await Cluster.start({
    metadata: 1,
    storage: 1,
    args: ['--session-timeout-ms', '3600000', '--election-timeout-ms', '60000'],
  })
  // The stream of events has no end, and takes no input.
  const all = (await Promise.all(cluster.all.map(operationsOf)))
    .flat()
    .filter(({ path }) => !path.endsWith('/events'))
  const paths = Object.values<Route>(routes).flatMap(({ isOfRegistry, prefix, path }) =>
    isOfRegistry ? prefix + path.replace(/:(\w+)/g, '{$1}') : [],
  )
  ofRegistry = all.filter(({ path }) => paths.includes(path))
  operations = all.filter(({ path }) => !paths.includes(path))
  await cluster.write('POST', '/topics', { topicName: 'kept', numPartitions: 2, replicationFactor: 1 })
  await settled(cluster.all)
})
after(() => cluster?.[Symbol.asyncDispose]())

type Case = { readonly operation: Operation; readonly request: Request }

const valid = (among: readonly Operation[]): fc.Arbitrary<Case> => casesOf(among, validRequest)
const odd = (among: readonly Operation[]): fc.Arbitrary<Case> => casesOf(among, oddRequest)

function casesOf(among: readonly Operation[], requestOf: (operation: Operation) => fc.Arbitrary<Request>) {
  return fc
    .constantFrom(...among)
    .chain(operation => fc.record({ operation: fc.constant(operation), request: requestOf(operation) }))
}

async function run(
  t: TestContext,
  cases: fc.Arbitrary<Case>,
  check: (one: Case) => Promise<void>,
  numRuns = RUNS,
): Promise<void> {
  t.diagnostic(`seed ${SEED}, ${numRuns} runs`)
  const property = fc.property(shown(cases), check)
  // Shrinking a failed case takes requests too, and must end.
  await fc.assert(property, {
    seed: SEED,
    numRuns,
    plugins: [fc.interruptAfterTimeLimit(1_200_000 + 20 * numRuns, { failOnInterrupt: true })],
  })
  assertSound(cluster.all)
}

/** A failed case is reported as the request that it makes. */
function shown(cases: fc.Arbitrary<Case>): fc.Arbitrary<Case> {
  return cases.map(one => ({
    ...one,
    [fc.toStringMethod]: () =>
      `${one.operation.method} ${targetOf(one.operation, one.request)} ${JSON.stringify(one.request.body)}`,
  }))
}

function perform({ operation, request }: Case): Promise<Answer> {
  const body = operation.body === null ? undefined : JSON.stringify(request.body ?? null)
  return send(operation.node, operation.method, targetOf(operation, request), body)
}

function assertDocumented({ operation }: Case, { status, body }: Answer): void {
  const isReadiness = operation.path === '/health/ready' && status === 503
  if (status >= 400 && !isReadiness) assertError({ status, body })
  assert.equal(undocumented(operation, status, body), null, `${status} ${JSON.stringify(body)}`)
}

const versionOf = (answer: Answer) => Number(answer.headers.get('x-metadata-version'))

test('what the documents call invalid is 400 and changes nothing', async t => {
  let checked = 0
  await unchanged(cluster.all, () =>
    run(t, odd(operations), async one => {
      const fault = faultOf(one.operation, one.request)
      // A client resolves . and .. in a path, and so asks for another one.
      fc.pre(fault !== null && !/\/\.\.?(?:[/?]|$)/.test(targetOf(one.operation, one.request)))
      const before = versionOf(await ask('GET', `${one.operation.node.url}/health/live`))
      const answer = await perform(one)
      // A path with an empty part is another path.
      if (fault === 'path' && answer.status === 404) assertError(answer, 'NOT_FOUND', 'UNKNOWN_TOPIC')
      else assert.equal(answer.status, 400, JSON.stringify(answer.body))
      assertError(answer)
      assert.equal(versionOf(answer), before)
      checked += 1
    }),
  )
  assert.ok(checked >= RUNS, `only ${checked} requests were invalid`)
})

test('reads change nothing, whatever they ask for', async t => {
  const reads = operations.filter(({ method }) => method === 'GET')
  await unchanged(cluster.all, () =>
    run(
      t,
      fc.oneof(valid(reads), odd(reads)),
      async one => assertDocumented(one, await perform(one)),
      Math.ceil(RUNS / 3),
    ),
  )
})

test('raft messages change nothing: without proof as no voter, with proof as an unknown one', async t => {
  // Endpoints for operators (members, transfer) are left out: they are meant to change something.
  const raftPaths = ['/vote', '/append', '/snapshot', '/timeout-now'].map(name => `${RAFT}${name}`)
  const messages = operations.filter(({ path }) => raftPaths.includes(path))
  const cases = fc.oneof(valid(messages), odd(messages))
  await unchanged(cluster.all, () =>
    run(
      t,
      cases,
      async one => {
        const { operation, request } = one
        const unproved = await perform(one)
        assertDocumented(one, unproved)
        if (unproved.status === 200) assert.equal(unproved.body.voteGranted ?? unproved.body.success, false)
        const { leaderId, candidateId } = (request.body ?? {}) as Record<string, unknown>
        // With the key and the id of a voter, the sender is that voter.
        if (cluster.metadata.some(({ entry }) => [leaderId, candidateId].includes(entry.id))) return
        const proved = await sendProved(
          operation.node,
          'POST',
          targetOf(operation, request),
          request.body ?? null,
        )
        assertError(proved, 'INVALID_REQUEST', 'CLUSTER_ID_MISMATCH', 'VOTER_MISMATCH')
      },
      Math.ceil(RUNS / 3),
    ),
  )
})

test('the schema registry succeeds, or answers with an error that its clients know', async t => {
  await run(t, fc.oneof(valid(ofRegistry), odd(ofRegistry)), async one => {
    // `fetch` resolves dots itself, and would ask for another route, such as the console's.
    fc.pre(!/\/\.\.?(\/|\?|$)/.test(targetOf(one.operation, one.request)))
    const answer = await perform(one)
    if (answer.status < 400) return assert.equal(answer.status, 200)
    // An empty segment makes another path, which may be none of the registry.
    const { error_code, message, ...ours } = answer.body
    assertError({ status: answer.status, body: ours })
    if (ours.error.code !== 'NOT_FOUND')
      assert.deepEqual([typeof error_code, message], ['number', ours.error.message])
  })
})

test('whatever is written, the answers are documented, and every node can read what came of it', async t => {
  const statuses = new Map<number, number>()
  const writes = operations.filter(({ method }) => method !== 'GET')
  // Requests that create and delete things are rare among all writes, but leave most behind. So they get a share of
  // their own.
  const makers = writes.filter(({ responses }) => '201' in responses || '204' in responses)
  let newest = 0
  await run(t, fc.oneof(valid(operations), valid(writes), valid(makers), odd(operations)), async one => {
    const answer = await perform(one)
    statuses.set(answer.status, (statuses.get(answer.status) ?? 0) + 1)
    assertDocumented(one, answer)
    if (one.operation.node.kind !== 'metadata') return
    assert.ok(versionOf(answer) >= newest, 'versions never go back')
    newest = versionOf(answer)
  })
  t.diagnostic(`statuses ${JSON.stringify(Object.fromEntries([...statuses].sort()))}`)
  for (const status of [200, 201, 204, 400, 404, 409])
    assert.ok((statuses.get(status) ?? 0) > 0, `no answer was ${status}`)
  await readable()
})

/** Waits until the storage node has replayed everything to the same hash. Then checks that the metadata node has that hash after a restart. */
async function readable(): Promise<void> {
  const [metadata, storage] = [cluster.metadata[0]!, cluster.storage[0]!]
  const agreed = async () => {
    const [{ version, stateHash }, copy] = await Promise.all([stateOf(metadata), stateOf(storage)])
    return copy.metadataVersion === version && copy.stateHash === stateHash ? { version, stateHash } : null
  }
  const before = await until('the storage node agrees', agreed)
  await metadata.end('SIGKILL')
  metadata.start()
  await cluster.ready()
  assert.deepEqual(await until('the storage node agrees again', agreed), before)
  assertSound(cluster.all)
}
