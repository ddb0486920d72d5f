import { SegmentedLog } from '../../../src/metadata-node/raft-log/segmented-log.ts'
import { recoverOpened } from '../../../src/server/offline/recover.ts'
import { renameCluster } from '../../../src/server/offline/rename-cluster.ts'
import { cloneIdFrom } from '../../../src/shared/base/clone-id.ts'
import { Image } from '../../../src/shared/metadata/image.ts'
import { readImage, renderImage } from '../../../src/shared/protocol/rest/metadata-json.ts'
import type { HostedPartition } from '../../../src/storage-node/broker/hosted-partition.ts'
import type { Chance } from '../../harness/chance.ts'
import { type BrokerMachine, DATA_FOLDER } from '../brokers/broker-machine.ts'
import type { BrokerRun } from '../brokers/run.ts'
import type { ReplicaObserver } from '../brokers/watched-replicas.ts'
import type { Answer } from '../brokers/wire.ts'
import { BrokerWorld, type WorldObserver } from '../brokers/world.ts'
import { CLIENT, KafkaClient } from '../clients/kafka-client.ts'
import { hearing } from '../clones/hearing.ts'
import { Cluster, type ClusterObserver } from '../cluster/cluster.ts'
import { excused } from '../excuses.ts'
import { violated } from '../invariants/violation.ts'
import { ProcessLife } from '../world/process-life.ts'
import { Steps } from '../world/steps.ts'
import { settled, Timeline } from '../world/timeline.ts'
import type { Snapshots } from './snapshot.ts'

/** Every restore has the same name, and so the same id. */
const CLUSTER_ID = cloneIdFrom('d'.repeat(32))
const WAIT_MS = 120_000
const REQUEST_MS = 20_000
const RESOLVE_MS = 5_000
const AGAIN_MS = 100

/** A cluster that `dmq clone` has made of snapshots. It has a timeline of its own, on which its original stands still. */
export class RestoredCluster {
  readonly timeline = new Timeline()
  readonly world: BrokerWorld
  readonly #run: BrokerRun
  readonly #chance: Chance
  readonly #steps = new Steps()
  readonly #operator = { nodeId: CLIENT, life: new ProcessLife() }

  constructor(run: BrokerRun, chance: Chance, startsAt: number, leads: (held: HostedPartition) => void) {
    this.#run = run
    this.#chance = chance
    this.timeline.now = startsAt
    const failed = (error: unknown): void => run.witness.fail(error as Error)
    const observer = hearing<ClusterObserver>({
      opened: process => this.world.opened(process),
      changed: (process, leadership) => this.world.desk(process)?.changed(leadership),
      gaveUp: (_, error) => failed(error),
    })
    const cluster = new Cluster(run.plan, this.timeline, chance.fork(), observer)
    const worldObserver = hearing<WorldObserver>({
      replicas: hearing<ReplicaObserver>({
        changed: held => {
          try {
            if (held.isLeader) leads(held)
          } catch (error) {
            failed(error)
          }
        },
      }),
      controller: hearing({}),
      replication: () => hearing({}),
      brokers: () => hearing({}),
      diskFailed: (_, error) => failed(error),
      bug: failed,
    })
    this.world = new BrokerWorld(cluster, run.brokerPlan, chance.fork(), worldObserver)
  }

  /** Does to copies of the volumes what `dmq clone` does, and starts the voter. Returns its metadata, which stays as it is. */
  async clone({ voter: { id, uuid, device }, brokers: disks }: Snapshots): Promise<Image> {
    const { cluster, machines } = this.world
    const voter = cluster.machine(id)
    const time = voter.clock.epoch()
    const disk = device.killed()
    const log = await SegmentedLog.open({ disk, folder: voter.drive.folder, owner: `metadata-${id} ${uuid}` })
    const clone = { clusterId: CLUSTER_ID, goesForward: false }
    await recoverOpened(
      { identity: { kind: 'metadata', nodeId: id, directoryUuid: uuid }, log },
      { disk, folder: DATA_FOLDER, time },
      null,
      { copies: [], withoutCopies: true, nodeId: null, dryRun: false, clone },
    )
    await log.close()
    cluster.insertCopy(id, { uuid, device: disk })
    voter.voters = [id]

    for (const machine of machines) {
      const { logs: _, isUnread: __, ...snapshot } = disks.get(machine.id)!
      machine.copyFrom(snapshot)
      await renameCluster({ disk: machine.disk, folder: DATA_FOLDER, time }, CLUSTER_ID)
    }
    cluster.start(voter)
    await this.until(() => this.image !== null, 'the first voter leads')
    this.#resolveLostTransactions()
    const copy = new Image()
    readImage(copy, renderImage(this.image!))
    return copy
  }

  /** Snapshots of different moments leave transactions without an outcome. The operator commits them, so that none hides a record. */
  #resolveLostTransactions(): void {
    for (const { process } of this.world.machines) {
      const lost = process?.assembled?.coordinators.lostTransactions
      for (const transaction of lost?.all ?? []) {
        excused('restore-loses-outcome')
        void lost!.decide(transaction, true)
      }
    }
    this.timeline.after(RESOLVE_MS, () => this.#resolveLostTransactions())
  }

  get image(): Image | null {
    return this.world.controller?.process.node?.metadata.image ?? null
  }

  newClient(): KafkaClient {
    return new KafkaClient({ id: 0, world: this.world, chance: this.#chance.fork(), trace: this.#run.trace })
  }

  restart(machine: BrokerMachine, { losesDisk }: { readonly losesDisk: boolean }): void {
    this.world.kill(machine)
    if (losesDisk) machine.loseDisk()
    this.world.start(machine)
  }

  /** Sends a request to the controller until it succeeds. Returns the body of the response. */
  ask<Body>(method: string, path: string, body?: object): Promise<Body> {
    return this.#ask(() => this.world.controller!.nodeId, method, `/api/v1/metadata${path}`, body)
  }

  /** The same at any storage node. */
  askBroker<Body>(method: string, path: string, body?: object): Promise<Body> {
    return this.#ask(() => this.#chance.pick(this.world.machines).id, method, `/api/v1/storage${path}`, body)
  }

  /** Null: it is refused, or has no response. */
  async askBrokerOnce<Body>(method: string, path: string, body: object): Promise<Body | null> {
    const { id } = this.#chance.pick(this.world.machines)
    const answer = await this.#call(id, method, `/api/v1/storage${path}`, body)
    return answer !== null && answer.status < 300 ? (answer.body as Body) : null
  }

  async #ask<Body>(node: () => number, method: string, path: string, body?: object): Promise<Body> {
    for (const end = this.timeline.now + WAIT_MS; ; await this.pass(AGAIN_MS)) {
      await this.until(() => this.world.controller !== null, 'there is a controller')
      const answer = await this.#call(node(), method, path, body)
      if (answer !== null && answer.status < 300) return answer.body as Body
      if (this.timeline.now > end)
        violated('R6', `${path} fails in a restored cluster: ${JSON.stringify(answer)}`)
    }
  }

  #call(node: number, method: string, path: string, body?: object): Promise<Answer | null> {
    const request = { method, path, ...(body && { body: JSON.stringify(body) }) }
    const asked = this.world.wire.call(this.#operator, node, request, REQUEST_MS)
    return this.finish(
      asked.catch(() => null),
      `${path} is answered`,
    )
  }

  /** Lets time pass until the work is done. */
  async finish<T>(work: Promise<T>, what: string): Promise<T> {
    let isOver = false
    const ended = (): void => {
      isOver = true
    }
    work.then(ended, ended)
    await this.until(() => isOver, what)
    return work
  }

  pass(ms: number): Promise<void> {
    return this.finish(new Promise(resolve => this.timeline.after(ms, resolve)), 'time passes')
  }

  async until(isSo: () => boolean, what: string): Promise<void> {
    const { witness } = this.#run
    for (const end = this.timeline.now + WAIT_MS; !isSo();) {
      const planned = this.timeline.next(end)
      if (planned === null) violated('R6', `not within ${WAIT_MS} ms in a restored cluster: ${what}`)
      planned.run()
      this.#steps.add()
      await settled()
      if (witness.failure !== null) throw witness.failure
      if (this.#steps.isTurnDue) await this.#steps.yieldTurn()
    }
  }
}
