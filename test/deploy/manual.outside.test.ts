// Runs the commands of the operating pages as they stand, on machines with systemd.

import assert from 'node:assert/strict'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { root } from '../harness/program.ts'
import { until } from '../harness/until.ts'
import { Deployed } from './deployed.ts'
import { JobLoad } from './job-load.ts'
import type { Machine } from './machines.ts'
import { Page } from './page.ts'
import { RecordLoad } from './record-load.ts'
import { olderRelease, thisRelease } from './releases.ts'
import { OLD_RELEASE, scratch } from './tools.ts'

const folder = scratch()
after(() => folder[Symbol.dispose]())
const release = thisRelease(join(folder.path, 'this'))

const security = new Page('security')
const renewal = security.blocks('Renew certificates', 'renew', 'deliver')

/** Waits until all three ports of each server show the certificate that the laptop has for it. Returns their fingerprints. */
function servedCertificates({ laptop, hosts }: Deployed): Promise<string[]> {
  const fingerprint = 'openssl x509 -noout -fingerprint'
  return Promise.all(
    hosts.map(async ({ name }) => {
      const issued = await laptop.run(`${fingerprint} -in certs/${name}/tls.crt`)
      for (const port of [9091, 8081, 9092])
        await until(`${name}:${port} shows its certificate`, async () => {
          const { out } = await laptop.attempt(`openssl s_client -connect ${name}:${port} | ${fingerprint}`)
          return out.trim() === issued
        })
      return issued
    }),
  )
}

async function checkRenewal(cluster: Deployed): Promise<void> {
  const [invocations, old] = [await cluster.invocations(), await servedCertificates(cluster)]
  await cluster.laptop.run(renewal.renew)
  await cluster.laptop.run(renewal.deliver)
  assertAllNew(await servedCertificates(cluster), old)
  assert.deepEqual(await cluster.invocations(), invocations)
  await cluster.checkRecords()
}

function assertAllNew(now: readonly string[], old: readonly string[]): void {
  assert.deepEqual(
    now.filter(one => old.includes(one)),
    [],
  )
}

/** With host1 stopped, a change of the metadata and a write with acks=all both need the third server. */
async function checkThirdServerCounts(cluster: Deployed): Promise<void> {
  const first = cluster.hosts[0]!
  await first.run('systemctl stop dmq')
  await cluster.ask('dmq topic create proof --replication-factor 2')
  await cluster.ask('dmq topic delete proof')
  await cluster.checkRecords()
  await first.run('systemctl start dmq; dmq wait in-sync --timeout 4m')
}

describe('the cluster of the deploy page', () => {
  let cluster: Deployed
  let monitor: Machine
  before(() => {
    cluster = new Deployed(release)
    return cluster.bootAll()
  })
  after(() => cluster[Symbol.asyncDispose]())

  let isBroken = false
  /** Each step goes on with the cluster that the one before has left. After a failure, the others would only time out. */
  const step = (name: string, work: () => Promise<void>) =>
    test(name, async t => {
      if (isBroken) return t.skip('an earlier step has failed')
      isBroken = true
      await work()
      isBroken = false
    })

  const prometheus = async (path: string): Promise<any> =>
    JSON.parse((await monitor.attempt(`curl -fs localhost:9090/api/v1/${path}`)).out || '{}').data
  const scraping = new Page('monitoring').blocks('Prometheus', 'copy', 'config')
  /** The restart closes the connections that Prometheus has, so it checks the certificates again. */
  const checkScrapes = async (): Promise<void> => {
    await monitor.run('systemctl restart prometheus')
    let targets: any[] = []
    await until(
      () => `six targets are up: ${targets.map(({ lastError }) => lastError)}`,
      async () => {
        targets = (await prometheus('targets')).activeTargets
        return targets.filter(({ health }) => health === 'up').length === 6
      },
    )
  }

  step('the unit: without certificates its start fails, names the file, and is not repeated', async () => {
    const host = cluster.hosts[0]!
    await host.run('mkdir /etc/dmq')
    const { code, err } = await host.attempt(release.deployPage.blocks('systemd', 'enable').enable)
    assert.notEqual(code, 0)
    assert.match(err, /Assertion failed/)
    assert.match(
      (await host.attempt('systemctl status dmq')).out,
      /inactive \(dead\).*\/etc\/dmq\/\w+\.\w+ was not met/s,
    )
  })

  step('deploy: makes a secure cluster, also where /etc/dmq exists', async () => {
    await cluster.deploy()
    await cluster.checkRecords()
    const host = cluster.hosts[0]!
    assert.match(await host.run('journalctl --identifier dmq'), /started/)
    assert.match(await host.run('dmq topic list --tls-dir /etc/dmq --bootstrap localhost:9091'), /orders/)
  })

  step('the unit: the server does not run as root, and no other user can read its keys', async () => {
    const host = cluster.hosts[0]!
    assert.notEqual(await host.run('ps -o uid= $(systemctl show --value --property MainPID dmq)'), '0')
    for (const path of [
      '/etc/dmq/tls.key',
      '/etc/dmq/cluster.key',
      '/run/dmq/tls.key',
      '/run/dmq/cluster.key',
    ])
      assert.match((await host.attempt(`runuser -u nobody cat ${path}`)).err, /Permission denied/, path)
  })

  step('monitoring: Prometheus scrapes all nodes, and loads the alert rules', async () => {
    monitor = await cluster.boot('monitor')
    await cluster.laptop.run(scraping.copy)
    writeFileSync(monitor.file('/etc/prometheus/prometheus.yml'), scraping.config)
    await checkScrapes()
    await until('Prometheus has a sample of each node', async () => {
      return (await prometheus('query?query=dmq_node_info')).result.length === 6
    })
    const { groups } = await prometheus('rules')
    assert.deepEqual(
      groups.flatMap(({ rules }: any) => rules.map(({ name }: any) => name)).sort(),
      readFileSync(join(root, 'docs/alerts.yml'), 'utf8')
        .match(/(?<=- (alert|record): ).+/g)!
        .sort(),
    )
  })

  step('renewal: every port shows the new certificate, without a restart', () => checkRenewal(cluster))

  step(
    'rotation of the CA: each step shows on every node, and the old certificates are refused in the end',
    async () => {
      const { laptop } = cluster
      const [newCa, renew, dropOldCa] = security.blocks('Rotate the CA', 'steps').steps.split('\n')
      const take = async (command: string, hasArrived: (certificate: any) => boolean): Promise<void> => {
        await laptop.run(command)
        await laptop.run(renewal.deliver)
        await until(command, async () => {
          const { nodes } = await cluster.ask('dmq security')
          return nodes.length === 6 && nodes.every(({ certificate }: any) => hasArrived(certificate))
        })
      }
      const [invocations, old] = [await cluster.invocations(), await servedCertificates(cluster)]
      const oldIssuer = (await cluster.ask('dmq security')).nodes[0].certificate.issuer
      const listAs = (tlsDir: string) =>
        laptop.attempt(`dmq topic list --tls-dir ${tlsDir} --ca-file certs/ca.crt --bootstrap host2:9091`)
      await laptop.run('cp -r certs/host1 old-host1')

      await take(newCa!, ({ trusted }) => trusted.length === 2)
      await laptop.run(scraping.copy.split('\n').find(line => line.includes('certs/ca.crt'))!)
      await take(renew!, ({ issuer }) => issuer !== oldIssuer)
      assert.equal((await listAs('old-host1')).code, 0)
      await take(dropOldCa!, ({ trusted }) => trusted.length === 1)

      assert.deepEqual([(await listAs('old-host1')).code, (await listAs('certs/host1')).code], [1, 0])
      assertAllNew(await servedCertificates(cluster), old)
      assert.deepEqual(await cluster.invocations(), invocations)
      await cluster.checkRecords()
      await checkScrapes()
    },
  )

  step(
    'change of the cluster key: each step reaches every node, and the old key is refused in the end',
    async () => {
      const { laptop, hosts } = cluster
      const key = security.blocks('Changing the cluster key', 'generate', 'steps', 'deliver')
      const reloadsAt = async (host: Machine) =>
        (await host.run('journalctl -u dmq -o cat')).match(/(?<=key\.reloaded.*: )\d(?= cluster key)/g) ?? []
      const invocations = await cluster.invocations()
      await laptop.run(`cd certs; ${key.generate}`)
      for (const [i, command] of key.steps.split('\n').entries()) {
        const earlier = await Promise.all(hosts.map(reloadsAt))
        await laptop.run(`cd certs; ${command}\n${key.deliver}`)
        const keys = ['2', '2', '1'][i]!
        for (const [at, host] of hosts.entries())
          await until(`both nodes of ${host.name} have ${keys} keys`, async () => {
            return `${await reloadsAt(host)}` === `${[...earlier[at]!, keys, keys]}`
          })
      }
      const asServer = 'dmq quorum --tls-dir certs/host1 --bootstrap host1:9091,host2:9091,host3:9091'
      await laptop.run(asServer)
      assert.match(
        (await laptop.attempt(`CLUSTER_KEY_FILE=certs/old.key ${asServer}`)).err,
        /UNAUTHENTICATED/,
      )
      assert.deepEqual(await cluster.invocations(), invocations)
      await cluster.checkRecords()
    },
  )

  const { restart } = release.deployPage.blocks('Restart one machine after the other', 'restart')

  step('rolling restart: restarts every server, although a topic has one replica', async () => {
    await cluster.ask('dmq topic create lonely --partitions 3 --replication-factor 1')
    const old = await cluster.invocations()
    await cluster.laptop.run(restart)
    assertAllNew(await cluster.invocations(), old)
    await cluster.ask('dmq topic delete lonely')
    await cluster.checkRecords()
  })

  const replacing = new Page('replace-a-machine')

  step(
    'replacing a machine with the same name: it votes and holds the records, without a command',
    async () => {
      const steps = replacing.blocks('With the same name', 'copy', 'start', 'wait')
      await cluster.hosts[2]!.lose()
      cluster.hosts[2] = await cluster.boot('host3')
      await cluster.laptop.run(steps.copy)
      await cluster.hosts[2].run(steps.start)
      assert.match(await cluster.laptop.run(steps.wait), /Everything is served/)
      await checkThirdServerCounts(cluster)
    },
  )

  step('replacing a machine with another name: it votes and holds the records', async () => {
    const steps = replacing.blocks('With another name', 'copy', 'start', 'add', 'restart')
    await cluster.hosts[2]!.lose()
    cluster.hosts[2] = await cluster.boot('host4')
    await cluster.laptop.run(steps.copy)
    await cluster.hosts[2].run(steps.start)
    await cluster.asAdmin(steps.add)
    assert.match(await cluster.laptop.run(steps.restart), /Everything is served/)
    assert.deepEqual(
      await cluster.onHosts('cat /etc/dmq/dmq.env'),
      Array(3).fill('DMQ_VOTERS=host1,host2,host4'),
    )
    await checkThirdServerCounts(cluster)
  })
})

test('upgrading: a cluster of the last release, made by its own page, gets the new release under load, and loses no record and no job', async t => {
  await using cluster = new Deployed(olderRelease(join(folder.path, 'older'), OLD_RELEASE))
  await cluster.bootAll()
  await cluster.deploy()
  await cluster.checkRecords()
  const steps = new Page('upgrading').blocks('A rolling upgrade', 'install', 'roll', 'raise')
  const { laptop } = cluster
  using records = await RecordLoad.start(cluster)
  const jobs = await JobLoad.start(cluster)

  cpSync(release.file, laptop.file(`/root/${basename(release.file)}`))
  await cluster.asAdmin(steps.install)
  await laptop.run(steps.roll)
  await records.goesOn()
  await jobs.isRefused(/dmq features upgrade/)
  await laptop.run(steps.raise)
  const { supported, finalized } = (await cluster.ask('dmq features list')).find(
    ({ feature }: any) => feature === 'metadata.version',
  )
  assert.ok(finalized > 21)
  assert.equal(finalized, supported.max)

  await Promise.all([records.goesOn(), jobs.goesOn()])
  const olderLibrary = await jobs.version()
  await jobs.restart()
  assert.notEqual(await jobs.version(), olderLibrary)
  t.diagnostic(`jobs: ${await jobs.check()}`)
  t.diagnostic(`records: ${await records.check()}`)
  await checkRenewal(cluster)
})
