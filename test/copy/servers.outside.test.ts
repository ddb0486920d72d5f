// Backups in real MinIO and in Ceph's gateway. Needs what `.ci/bucket-servers` installs.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { randomBytes, randomUUID } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import { S3Bucket } from '../../src/shared/io/s3-bucket.ts'
import { BUCKET, createBucket } from '../harness/bucket-server.ts'
import { copy } from '../harness/copying.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { freePorts } from '../harness/ports.ts'
import { ForeignServer } from '../harness/server-process.ts'
import { QueueScene } from '../queues/queue-scene.ts'

const { AWS_ACCESS_KEY_ID: KEY, AWS_SECRET_ACCESS_KEY: SECRET } = process.env

type Start = (name: string, port: number, command: string[], env?: object) => ForeignServer

async function minio(_folder: string, start: Start): Promise<string> {
  const [port] = await freePorts(1)
  const command = [
    resolve('.dmq/clients/minio/bin/minio'),
    'server',
    'data',
    '--address',
    `127.0.0.1:${port}`,
  ]
  const env = { MINIO_ROOT_USER: KEY, MINIO_ROOT_PASSWORD: SECRET, MINIO_BROWSER: 'off', MINIO_UPDATE: 'off' }
  return start('MinIO', port!, command, env).url
}

/** One monitor, one OSD in memory, and the gateway. */
async function ceph(folder: string, start: Start): Promise<string> {
  const [monitor, gateway] = (await freePorts(2)) as [number, number]
  const [fsid, osd] = [randomUUID(), randomUUID()]
  const settings = {
    fsid,
    mon_host: `[v2:127.0.0.1:${monitor}]`,
    public_addr: '127.0.0.1',
    auth_cluster_required: 'none',
    auth_service_required: 'none',
    auth_client_required: 'none',
    ms_mon_client_mode: 'crc',
    run_dir: folder,
    log_file: `${folder}/$name.log`,
    mon_cluster_log_file: `${folder}/cluster.log`,
    mon_data: `${folder}/mon`,
    mon_data_avail_crit: 1,
    osd_data: `${folder}/osd`,
    osd_objectstore: 'memstore',
    osd_pool_default_size: 1,
    osd_pool_default_pg_num: 4,
    osd_crush_chooseleaf_type: 0,
    rgw_data: folder,
    rgw_frontends: `beast endpoint=127.0.0.1:${gateway}`,
  }
  const lines = Object.entries(settings).map(([name, value]) => `${name} = ${value}\n`)
  writeFileSync(join(folder, 'ceph.conf'), `[global]\n${lines.join('')}`)
  const run = (line: string) =>
    execFileSync(line.split(' ')[0]!, line.split(' ').slice(1), { cwd: folder, stdio: 'pipe' })
  const conf = `-c ${folder}/ceph.conf`
  run(`monmaptool --create --fsid ${fsid} --addv a ${settings.mon_host} map`)
  run(`ceph-mon ${conf} --mkfs -i a --monmap map`)
  start('the monitor', monitor, `ceph-mon ${conf} -f -i a`.split(' '))
  run(`ceph ${conf} osd new ${osd}`)
  mkdirSync(settings.osd_data)
  run(`ceph-osd ${conf} --mkfs -i 0 --osd-uuid ${osd}`)
  start('the OSD', 0, `ceph-osd ${conf} -f -i 0`.split(' '))
  run(
    `radosgw-admin ${conf} user create --uid tests --display-name tests --access-key ${KEY} --secret ${SECRET}`,
  )
  return start('the gateway', gateway, `radosgw ${conf} -f`.split(' ')).url
}

for (const startServer of [minio, ceph])
  test(`${startServer.name}: has conditions, and backups go on, are verified, fixed and restored`, async t => {
    const folder = mkdtempSync(join(tmpdir(), 'dmq-buckets-'))
    const servers: ForeignServer[] = []
    t.after(async () => {
      for (const server of servers) await server.end('SIGKILL')
      rmSync(folder, { recursive: true })
    })
    const endpoint = await startServer(folder, (name, port, command, env) => {
      const options = { cwd: folder, stdio: 'ignore', env: { ...process.env, ...env } } as const
      servers.push(new ForeignServer(name, { host: '127.0.0.1', port }, command, options))
      return servers.at(-1)!
    })
    await createBucket(endpoint)
    const bucket = new S3Bucket({ bucket: BUCKET, prefix: 'prod/', endpoint, timeoutMs: 120_000 })
    t.after(() => bucket.close())
    assert.equal(await bucket.hasConditions(), true)

    await using source = await InnerCluster.start()
    const scene = new QueueScene(source)
    await scene.write('POST', '/topics', { topicName: 't', numPartitions: 1, replicationFactor: 1 })
    const place = `s3://${BUCKET}/prod --s3-endpoint ${endpoint}`
    const backUp = () => copy(`--from kafka://localhost:${source.kafkaPorts[0]} --to ${place}`)
    const values: string[] = []
    for (const count of [2, 2, 30, 30, 1]) {
      const more = Array.from({ length: count }, () => randomBytes(30_000).toString('base64'))
      values.push(...more)
      await scene.send('t', more)
      await backUp()
    }
    await bucket.remove(`t-0/${(await bucket.list('t-0'))[0]!.name}`)
    assert.match(await backUp(), /is missing.*written again/)
    assert.match(await copy(`--verify --from ${place}`), /the backup is whole: 1 topic, 65 records/)
    await copy(`--to ${source.url} --rename t=restored --finish --from ${place}`)
    const lines = (await source.dmq('consume', 'restored')).trim().split('\n')
    assert.deepEqual(
      lines.map(line => values.indexOf(line.split(' ').at(-1)!)),
      [...values.keys()],
    )
  })
