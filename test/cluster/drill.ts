import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Cluster } from '../harness/cluster.ts'
import { NodeProcess } from '../harness/node-process.ts'
import { freePorts } from '../harness/ports.ts'

/** Snapshots of the volumes of some nodes, with processes for them at other ports. None is started yet. */
export class Drill {
  readonly home: string
  readonly nodes: NodeProcess[] = []

  /** The copies know the other nodes of the cluster only if `knowsOthers` is set. */
  static async of(cluster: Cluster, originals: readonly NodeProcess[], knowsOthers = false): Promise<Drill> {
    const drill = new Drill(mkdtempSync(join(cluster.home, 'drill-')))
    const ports = await freePorts(originals.length)
    const entryOf = (node: NodeProcess) => ({
      ...node.entry,
      port: ports[originals.indexOf(node)] ?? node.port,
    })
    const listOf = (nodes: readonly NodeProcess[]) =>
      nodes.filter(node => knowsOthers || originals.includes(node)).map(entryOf)
    const file = join(drill.home, 'services.json')
    const services = {
      'metadata-services': listOf(cluster.metadata),
      'storage-services': listOf(cluster.storage),
    }
    writeFileSync(file, JSON.stringify({ services }))

    for (const original of originals) {
      const copy = new NodeProcess(original.kind, entryOf(original), drill.home, [
        '--services',
        file,
        '--session-timeout-ms',
        '60000',
      ])
      if (original.running) original.pause()
      cpSync(original.folder, copy.folder, { recursive: true, filter: path => basename(path) !== 'lock' })
      if (original.running) original.wake()
      drill.nodes.push(copy)
    }
    return drill
  }

  private constructor(home: string) {
    this.home = home
  }

  /** Starts the copies as they start from a snapshot of 0.4, or while their originals are down: without finding out that they are copies. */
  startUnaware(): void {
    for (const node of this.nodes) {
      rmSync(join(node.folder, 'address'))
      node.start()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map(node => node.end('SIGKILL')))
  }
}
