import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { scratch } from '../deploy/tools.ts'
import { main } from '../harness/program.ts'
import { NODES, type NodeName } from './addresses.ts'
import { archives } from './archives.ts'
import { startControlPlane } from './control-plane.ts'
import { Machine } from './machine.ts'
import { startNode } from './node.ts'
import { PodWatch } from './pod-watch.ts'

/** A real Kubernetes of three nodes on this machine. Commands and clients run on `control`, which reaches pods and Services by their names. */
export class Kubernetes {
  pods!: PodWatch
  readonly #home = scratch()
  readonly #machines = new Map<NodeName | 'control', Machine>()
  #archives: readonly string[] = []

  get folder(): string {
    return this.#home.path
  }

  get control(): Machine {
    return this.#machines.get('control')!
  }

  async start(): Promise<void> {
    this.#archives = archives()
    mkdirSync(join(this.folder, 'bin'))
    writeFileSync(join(this.folder, 'bin', 'dmq'), `#!/bin/sh\nexec node ${main} "$@"\n`, { mode: 0o755 })
    await startControlPlane(await this.#open('control'))
    this.pods = new PodWatch(this.control)
    await Promise.all(NODES.map(name => this.startNode(name)))
  }

  async startNode(name: NodeName): Promise<void> {
    await startNode(name, await this.#open(name), this.control, this.#archives)
    await this.control.must(`
      kubectl wait node/${name} --for=create --timeout=5m
      kubectl wait node/${name} --for=condition=Ready --timeout=5m`)
  }

  killNode(name: NodeName): Promise<void> {
    return this.#machines.get(name)!.kill()
  }

  async #open(name: NodeName | 'control'): Promise<Machine> {
    const machine = await Machine.open(this.folder, name)
    this.#machines.set(name, machine)
    return machine
  }

  async stop(): Promise<void> {
    await Promise.all(Array.from(this.#machines.values(), machine => machine.kill()))
    this.#home[Symbol.dispose]()
  }
}
