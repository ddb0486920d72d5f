import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { CreateBucketCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3'
import { S3Bucket } from '../../src/shared/io/s3-bucket.ts'
import { SEAWEEDFS, WEED } from './installed.ts'
import { freePorts } from './ports.ts'
import { ForeignServer } from './server-process.ts'
import { until } from './until.ts'

export const BUCKET = 'backups'

// The SDK, here and in every command that a test starts, takes these. It reads no file of the machine, and asks no cloud's metadata address.
Object.assign(process.env, {
  AWS_ACCESS_KEY_ID: 'tests',
  AWS_SECRET_ACCESS_KEY: 'secret-of-the-tests',
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
})

/** Starts SeaweedFS on the loopback interface, with one bucket. From then on, commands of this process find it by `AWS_ENDPOINT_URL`. */
export async function startBucketServer() {
  if (!SEAWEEDFS.isInstalled())
    throw new Error(`SeaweedFS is not at ${WEED}. Install it with: .ci/clients seaweedfs`)
  const folder = mkdtempSync(join(tmpdir(), 'dmq-buckets-'))
  const credentials = [
    { accessKey: process.env.AWS_ACCESS_KEY_ID, secretKey: process.env.AWS_SECRET_ACCESS_KEY },
  ]
  writeFileSync(
    join(folder, 's3.json'),
    JSON.stringify({ identities: [{ name: 'tests', credentials, actions: ['Admin'] }] }),
  )
  const ports = await freePorts(8)
  const portFlags = ['s3', 'master', 'volume', 'filer'].flatMap((part, i) => [
    `-${part}.port=${ports[2 * i]}`,
    `-${part}.port.grpc=${ports[2 * i + 1]}`,
  ])
  const flags =
    '-s3 -s3.config=s3.json -s3.port.iceberg=0 -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false'
  const space = '-dir=. -master.volumeSizeLimitMB=1024 -volume.max=100 -volume.minFreeSpace=100MiB'
  const sockets = ['filer', 's3'].map(part => `-${part}.localSocket=${join(folder, part)}.sock`)
  const command = [resolve(WEED), 'server', ...`${flags} ${space}`.split(' '), ...portFlags, ...sockets]
  const place = { host: '127.0.0.1', port: ports[0]! }
  const server = new ForeignServer('SeaweedFS', place, command, { cwd: folder, stdio: 'ignore' })

  const endpoint = server.url
  process.env.AWS_ENDPOINT_URL = endpoint
  await createBucket(endpoint)
  return {
    endpoint,
    port: ports[0]!,
    at: (prefix: string, through = endpoint) =>
      new S3Bucket({ bucket: BUCKET, prefix: `${prefix}/`, endpoint: through, timeoutMs: 120_000 }),
    /** Returns the options by which a storage node keeps its tiered topics here. */
    tierArgs: (prefix: string, through = endpoint) => [
      '--tier-bucket',
      `s3://${BUCKET}/${prefix}`,
      '--tier-endpoint',
      through,
    ],
    async [Symbol.asyncDispose]() {
      await server.end('SIGKILL')
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

/** Resolves when the server stores objects in the bucket. */
export async function createBucket(endpoint: string): Promise<void> {
  const client = new S3Client({
    endpoint,
    region: 'us-east-1',
    forcePathStyle: true,
    requestChecksumCalculation: 'WHEN_REQUIRED',
  })
  // SeaweedFS takes one object at once, and then warms up for 15 s. A storage node does not wait that long.
  for (let stored = 0; stored < 2; stored++)
    await until(`${endpoint} stores an object`, async () => {
      await client.send(new CreateBucketCommand({ Bucket: BUCKET })).catch(() => {})
      return client
        .send(new PutObjectCommand({ Bucket: BUCKET, Key: 'first', Body: 'x'.repeat(10_000) }))
        .catch(() => null)
    })
  client.destroy()
}
