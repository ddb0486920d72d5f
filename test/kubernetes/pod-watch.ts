import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { NodeName } from './addresses.ts'
import type { Machine } from './machine.ts'

export type Pod = {
  readonly namespace: string
  readonly name: string
  readonly uid: string
  /** Undefined: it waits for one. */
  readonly node: NodeName | undefined
  /** False as soon as it is told to stop. */
  readonly isReady: boolean
  readonly restarts: number
  /** For people. */
  readonly state: string
}

/** Knows all pods, and hears of every change: polling would miss short ones. */
export class PodWatch {
  readonly listeners = new Set<() => void>()
  readonly #pods = new Map<string, Pod>()

  constructor(control: Machine) {
    const watch = ['kubectl', 'get', '--raw', '/api/v1/pods?watch=true&timeoutSeconds=86400']
    const [program, ...args] = control.command(watch)
    const { stdout } = spawn(program, args, { cwd: control.folder, stdio: ['ignore', 'pipe', 'inherit'] })
    createInterface({ input: stdout }).on('line', line => {
      const { type, object } = JSON.parse(line)
      assert.notEqual(type, 'ERROR', line)
      if (type === 'DELETED') this.#pods.delete(object.metadata.uid)
      else this.#pods.set(object.metadata.uid, podOf(object))
      for (const listener of this.listeners) listener()
    })
  }

  in(namespace: string): Pod[] {
    const pods = [...this.#pods.values()].filter(pod => pod.namespace === namespace)
    return pods.sort((a, b) => a.name.localeCompare(b.name))
  }
}

function podOf({ metadata, spec, status }: any): Pod {
  const { namespace, name, uid, deletionTimestamp } = metadata
  const [container] = status.containerStatuses ?? []
  const unmet = (status.conditions ?? []).find((one: any) => one.status !== 'True')
  return {
    namespace,
    name,
    uid,
    node: spec.nodeName,
    isReady: deletionTimestamp === undefined && status.phase === 'Running' && unmet === undefined,
    restarts: container?.restartCount ?? 0,
    state: `${status.phase} ${container?.state.waiting?.reason ?? ''} ${unmet?.message ?? ''}`,
  }
}
