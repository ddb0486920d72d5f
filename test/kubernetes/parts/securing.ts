import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../harness/until.ts'
import { startBucket } from '../bucket.ts'
import { Load } from '../load.ts'
import { commandsUnder } from '../manual.ts'
import type { Release } from '../release.ts'
import type { Part } from './part.ts'

export async function securing({ release, passed }: Part): Promise<void> {
  const [offer, close] = commandsUnder('From open to secure') as [string, string]
  const metrics = `http://${release.service}:8081/metrics`
  await release.install('insecure=true,keySecret=dmq,dnsCacheSeconds=0')
  for (const host of ['dmq', 'dmq.securing', 'dmq.securing.svc', release.service])
    await until(`the Service answers as ${host}`, async () => (await release.status(metrics, host)) === 200)
  const page = 'http://dmq-console.securing.svc.cluster.local:9091/console/'
  await until('the console answers', async () => (await release.status(page, 'dmq-console.securing')) === 200)
  {
    using open = await Load.start(release, 'open')
    assert.equal(await release.fewestReadyDuring(() => release.must(offer)), 2)
    await open.goesOn()
    passed(`TLS is offered; all ${await open.check()} records of a client without it are there`)
  }

  await release.createAdministrator()
  using load = await Load.start(release, 'orders', `${release.service}:9094`)
  await renewCertificate(release)
  passed('a renewed Secret has reached all nodes')

  await closeCluster(release, close)
  assert.equal(await release.status(metrics), 308)
  using atUsualPort = await Load.start(release, 'usual')
  await atUsualPort.check()
  await load.goesOn()
  passed(`the cluster is secure; all ${await load.check()} records are there`)

  await backUpAndRestore(release)
  passed(`all ${await load.check('restored')} records are restored from a scheduled backup`)
}

async function closeCluster(release: Release, commands: string): Promise<void> {
  await until(
    'the client without a login is forgotten',
    async () => {
      const { code, output } = await release.run(commands)
      if (code !== 0) assert.match(output, /--force/)
      return code === 0
    },
    600_000,
  )
}

async function backUpAndRestore(release: Release): Promise<void> {
  const variables = await startBucket(release.control)
  writeFileSync(join(release.folder, 'backup.env'), `${variables.join('\n')}\n`)
  const [firstBackup] = commandsUnder('Backups')
  const login = `DMQ_USER=admin DMQ_PASSWORD=${release.password} DMQ_CA_FILE=certs/ca.crt`
  const what = '--topic orders --rename orders=restored --without-groups --with-users'
  await release.must(`
    ${firstBackup}
    kubectl wait job/first-backup --for=condition=Complete --timeout=5m
    helm upgrade dmq deploy/helm/dmq --reuse-values --set 'backup.schedule=* * * * *'
    kubectl wait cronjob/dmq-backup --for=jsonpath={.status.lastScheduleTime} --timeout=5m
    kubectl patch cronjob/dmq-backup --patch '{"spec":{"suspend":true}}'
    kubectl wait jobs --selector=app.kubernetes.io/name=dmq-backup --for=condition=Complete --timeout=5m
    export ${variables.join(' ')} ${login}
    dmq copy --from s3://backups/prod --to https://${release.hostOf(0)}:9091 --finish ${what}`)
}

async function renewCertificate(release: Release): Promise<void> {
  const ends = async (): Promise<number[]> =>
    (await release.dmq('security')).nodes.map(({ certificate }: any) => certificate.expiresAt)
  const [before, pods] = [Math.max(...(await ends())), release.servers]
  await release.must(`
    dmq cert renew
    kubectl create secret generic dmq --from-file=certs/nodes --dry-run=client -o yaml | kubectl replace -f -`)
  await until('all six nodes have it', async () => (await ends()).filter(end => end > before).length === 6)
  assert.deepEqual(release.servers, pods)
}
