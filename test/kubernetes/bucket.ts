import { dirname, join } from 'node:path'
import { WEED } from '../harness/installed.ts'
import { root } from '../harness/program.ts'
import { until } from '../harness/until.ts'
import { CONTROL } from './addresses.ts'
import type { Machine } from './machine.ts'

let started: Promise<string[]> | undefined

/** Starts SeaweedFS with the bucket `backups`, once for all parts. Returns the variables with which DMQ reaches it, and asks nobody else. */
export function startBucket(control: Machine): Promise<string[]> {
  started ??= start(control)
  return started
}

async function start(control: Machine): Promise<string[]> {
  const keys = ['AWS_ACCESS_KEY_ID=tests', 'AWS_SECRET_ACCESS_KEY=secret-of-the-tests']
  const weed = join(root, WEED)
  const flags = `-s3 -s3.port.iceberg=0 -ip=${CONTROL} -master.telemetry=false -dir=/tmp -master.volumeSizeLimitMB=64 -volume.max=100 -volume.minFreeSpace=1MiB`
  // It insists on sockets in /tmp.
  const script = `cd ${dirname(weed)} && mount -t tmpfs none /tmp && exec ./weed server ${flags}`
  control.serve('bucket', ['env', ...keys, 'TMPDIR=/tmp', 'unshare', '--mount', 'sh', '-c', script])
  await until('SeaweedFS has the bucket', async () => {
    const commands = 's3.bucket.create -name backups\ns3.bucket.list\n'
    const { stdout } = await control.run(`timeout 20 ${weed} shell -master=${CONTROL}:9333`, {
      input: commands,
    })
    return /backups\s+size/.test(stdout)
  })
  return [
    ...keys,
    'AWS_REGION=us-east-1',
    `AWS_ENDPOINT_URL=http://${CONTROL}:8333`,
    'AWS_EC2_METADATA_DISABLED=true',
  ]
}
