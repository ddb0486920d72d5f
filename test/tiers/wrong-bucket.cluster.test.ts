import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Asked, OddServer, refusal } from '../copy/odd-server.ts'
import { createTopic, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { allEvicted, EVICTING } from '../harness/tiers.ts'
import { read, write } from './scene.ts'

// SeaweedFS creates a bucket that is missing, and takes any region.
test('a wrong bucket, region or permission is named before a topic relies on it', async () => {
  using server = await OddServer.start()
  const args = ['--tier-bucket', 's3://backups/tier', '--tier-endpoint', `http://127.0.0.1:${server.port}`]
  await using cluster = await startKafkaCluster(1, [], 1, undefined, async ({ storage }) => {
    for (const node of storage) node.ownArgs = [...node.ownArgs, ...args]
  })
  const denied = refusal(403, 'AccessDenied')
  const habits: [OddServer['habit'], RegExp][] = [
    [() => refusal(404, 'NoSuchBucket'), /cannot write s3:\/\/backups\/tier\/.*Create the bucket first/],
    [() => refusal(400, 'AuthorizationHeaderMalformed'), /Set AWS_REGION to the region of the bucket/],
    [() => refusal(301, 'PermanentRedirect'), /Set AWS_REGION to the region of the bucket/],
    [({ method, key }) => method === 'GET' && key !== '' && denied, /cannot read .*s3:GetObject/],
    [({ key }) => key === '' && denied, /cannot list .*s3:ListBucket/],
    [({ method }) => method === 'DELETE' && denied, /cannot delete .*s3:DeleteObject/],
    [() => ({ status: 200, body: '<h1>Welcome</h1>' }), /the endpoint is not a server of S3/],
  ]
  const topic = { topicName: 'x', numPartitions: 1, replicationFactor: 1, config: EVICTING }
  for (const [habit, expected] of habits) {
    server.habit = habit
    const { error } = (await cluster.write('POST', '/topics', topic)).body
    assert.match(error.message, /^x cannot have remote.storage.enable=true: broker 101: /)
    assert.match(error.message, expected)
  }
  assert.deepEqual((await cluster.read('/topics')).body.topics, [])

  // Amazon names the right region, and then no setting is needed.
  const moved = refusal(301, 'PermanentRedirect', { 'x-amz-bucket-region': 'eu-west-1' })
  server.habit = ({ request }: Asked) => !request.headers.authorization!.includes('/eu-west-1/') && moved
  await createTopic(cluster, 'x', { config: EVICTING })
  await write(cluster, [0, 1])
  await allEvicted(cluster, 'x')
  assert.deepEqual(await read(cluster), [0, 1])
})
