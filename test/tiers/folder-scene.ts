import assert from 'node:assert/strict'
import { cpSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { runCommand } from '../harness/cli.ts'
import type { Cluster } from '../harness/cluster.ts'
import { createTopic, prepareKafkaCluster } from '../harness/kafka-cluster.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { EVICTING } from '../harness/tiers.ts'
import { until } from '../harness/until.ts'
import { isUploaded, write } from './scene.ts'

/** Records of such a topic are uploaded within seconds, and stay on the disks. */
export const ON_DISKS = { ...EVICTING, 'local.retention.ms': '-2', 'segment.ms': '500' }

/** Starts processes whose bucket is a folder, with the tiered topic x on the first `replicas` brokers. */
export async function startInFolder(
  config: Record<string, string>,
  brokers = 1,
  args: string[] = [],
  replicas = brokers,
) {
  const cluster = await prepareInFolder(brokers, args)
  await cluster.startAll()
  const assignments = [cluster.storage.slice(0, replicas).map(({ entry }) => entry.id)]
  await createTopic(cluster, 'x', { assignments, config })
  return cluster
}

/** The same, without a topic and without starting it. */
export async function prepareInFolder(brokers = 1, args: string[] = []) {
  const cluster = await prepareKafkaCluster(brokers, args)
  const tier = join(cluster.home, 'tier')
  for (const node of cluster.storage) node.env = { TIER_DIR: tier }
  const stop = (nodes = cluster.all) => Promise.all(nodes.map(node => node.end('SIGKILL')))

  /** Copies the data directories of stopped nodes. Returns a function that puts them back. */
  function saved(name: string, nodes: readonly NodeProcess[]): () => void {
    for (const { folder } of nodes) cpSync(folder, `${folder}.${name}`, { recursive: true })
    return () => {
      for (const { folder } of nodes) {
        rmSync(folder, { recursive: true })
        cpSync(`${folder}.${name}`, folder, { recursive: true })
      }
    }
  }

  /** Replaces the cluster by a clone of its snapshots, which is not started. Returns what the command has printed. */
  async function clone(snapshots: (() => void)[], ...flags: string[]): Promise<string> {
    await stop()
    for (const putBack of snapshots) putBack()
    // Each as on a machine of its own: the copy of the metadata on a broker would be taken if it is newer.
    let said = ''
    for (const { folder } of cluster.all) {
      const { code, out, err } = await runCommand(['clone', folder, '--name', 'drill', '--yes', ...flags])
      assert.equal(code, 0, err)
      said += out
    }
    return said
  }

  return Object.assign(cluster, {
    tier,
    stop,
    /** Gives each number an object. */
    async upload(...values: number[]): Promise<void> {
      for (const value of values) {
        await write(cluster, [value])
        await until(`${value} is uploaded`, () => isUploaded(cluster))
      }
    },
    /** The paths of the objects in a bucket. */
    objects: (bucket = tier) =>
      readdirSync(bucket, { recursive: true, encoding: 'utf8' })
        .filter(path => /\/(r-)?\d{12}[^/]*$/.test(path))
        .sort((a, b) => a.split('/').at(-1)!.localeCompare(b.split('/').at(-1)!))
        .map(path => join(bucket, path)),
    async snapshot(name = 'snapshot', nodes = cluster.all): Promise<() => void> {
      await until('the brokers have saved their metadata', () => haveSavedMetadata(cluster))
      await stop()
      const putBack = saved(name, nodes)
      await cluster.startAll()
      return putBack
    },
    clone,
    async restore(snapshots: (() => void)[], ...flags: string[]): Promise<string> {
      const out = await clone(snapshots, ...flags)
      await cluster.startAll()
      return out
    },
  })
}

async function haveSavedMetadata({ storage }: Cluster): Promise<boolean> {
  const statuses = await Promise.all(
    storage
      .filter(({ running }) => running)
      .map(async node => (await fetch(`${node.url}/api/v1/storage/status`)).json() as any),
  )
  return statuses.every(
    ({ metadataVersion, savedMetadataVersion }) => savedMetadataVersion === metadataVersion,
  )
}
