import type { Leadership } from '../../../src/metadata-node/consensus/consensus.ts'
import { BrokerLinks } from '../../../src/metadata-node/controller/brokers/broker-links.ts'
import { RecoveredPartitions } from '../../../src/metadata-node/controller/brokers/recovered-partitions.ts'
import { Controller } from '../../../src/metadata-node/controller/controller.ts'
import type { ControllerEvents } from '../../../src/metadata-node/controller/events.ts'
import { checkStorageSender } from '../../../src/metadata-node/rest-api/check-sender.ts'
import type { Context } from '../../../src/metadata-node/rest-api/context.ts'
import { METADATA, metadataSessionApi } from '../../../src/metadata-node/rest-api/metadata-api.ts'
import { BrokerSessions } from '../../../src/server/metadata/broker-sessions.ts'
import { ForeignNodes, type Sender } from '../../../src/shared/base/foreign-nodes.ts'
import type { ClusterKey } from '../../../src/shared/io/cluster-key.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { MetadataProcess } from '../cluster/metadata-process.ts'
import type { ProcessLife } from '../world/process-life.ts'
import { metadataUrl } from './addresses.ts'
import { EndpointTable } from './endpoint-table.ts'
import { openSecurity } from './open-security.ts'
import type { BrokerPlan } from './plan.ts'
import { VirtualHttp } from './virtual-http.ts'
import { asUpgrade, type Offer, offerNetwork } from './virtual-sessions.ts'
import type { Answer, Request, Site, Wire } from './wire.ts'

const WRITE_TIMEOUT_MS = 10_000

export type DeskParts = {
  readonly wire: Wire
  readonly cluster: Cluster
  /** Added to the ids of its nodes on the wire. */
  readonly offset: number
  readonly plan: BrokerPlan
  readonly key: ClusterKey
  readonly events: ControllerEvents
  /** Called for each request that arrives. */
  readonly asked: (from: number, to: number, request: Request) => void
  /** Called with an error that is a bug of ours. */
  readonly onBug: (error: unknown) => void
}

/**
 * The real controller, sessions and endpoints of a metadata node, on the virtual clock and wire.
 * `server/metadata/metadata-server.ts` adds the same to a real node.
 */
export class ControllerDesk implements Site {
  readonly process: MetadataProcess
  /** Its place on the wire. */
  readonly nodeId: number
  readonly controller: Controller
  /** Start of its time as the controller, by the time of the world. */
  leadsSince = 0
  readonly #links = new BrokerLinks()
  readonly #sessions: BrokerSessions
  readonly #endpoints: EndpointTable<Context>
  readonly #wire: Wire
  readonly #asked: DeskParts['asked']

  constructor(
    process: MetadataProcess,
    { wire, cluster, offset, plan, key, events, asked, onBug }: DeskParts,
  ) {
    this.process = process
    this.nodeId = offset + process.nodeId
    this.#wire = wire
    this.#asked = asked

    const { consensus, metadata } = process.node!
    const { clock, nodeId, machine } = process
    const urlOf = (id: number): string => metadataUrl(offset + id)
    const incarnationOf = ({ incarnationId }: MetadataProcess): string => `${offset}.${incarnationId}`
    const sender = (): Sender => ({
      kind: 'metadata',
      id: nodeId,
      incarnationId: incarnationOf(process),
      url: urlOf(nodeId),
      clusterId: consensus.configuration?.clusterId ?? null,
    })
    const http = new VirtualHttp(wire, this, sender).client
    const strangers = new ForeignNodes(
      () => clock.epoch(),
      () => {},
    )
    const links = this.#links
    const parts = { key, links, consensus, metadata }
    const chance = machine.chance.fork()
    this.controller = new Controller(
      { nodeId, url: urlOf(nodeId), ...plan.controller },
      { ...parts, clock, http, events, random: { fraction: chance.fraction, uuid: () => chance.uuid() } },
    )

    const context: Context = {
      ...parts,
      ...openSecurity(() => parts.metadata.image, clock),
      nodeId,
      clock,
      http,
      controller: this.controller,
      urlOf,
      strangers,
      checkSender: (route, call) =>
        checkStorageSender({ ...parts, strangers, holders: { heard() {} } }, route, call),
      processes: () =>
        cluster.machines.map(({ id, process: other }) => {
          const isKnown = other !== null && (other === process || process.node!.isConnected(id))
          return { id, url: urlOf(id), incarnationId: isKnown ? incarnationOf(other) : null }
        }),
      timeoutMs: WRITE_TIMEOUT_MS,
      random: { uuid: () => chance.uuid() },
      oldestProtocol: () => null,
    }

    // Its timer ends with the process.
    new RecoveredPartitions(context)
    this.#endpoints = new EndpointTable(METADATA, context, onBug)
    const api = metadataSessionApi(context, onBug)
    this.#sessions = new BrokerSessions({ ...parts, api, log: () => {}, network: offerNetwork })
    this.changed(consensus.leadership)
  }

  get life(): ProcessLife {
    return this.process.life
  }

  get listens(): boolean {
    return !this.process.isStopping
  }

  /** Passes on a change of leadership, in the order of the server. */
  changed(leadership: Leadership): void {
    this.#sessions.leadershipChanged(leadership)
    const before = this.controller.dutiesOrNull
    this.controller.leadershipChanged(leadership)
    if (this.controller.dutiesOrNull !== before) this.leadsSince = this.#wire.timeline.now
  }

  /** Does what the server does before it stops its node. */
  stop(): void {
    this.controller.stop()
    this.#links.closeAll('the metadata node is stopping')
  }

  acceptSession(offer: Offer): void {
    this.#sessions.accept(...asUpgrade(offer))
  }

  async serve(from: number, request: Request): Promise<Answer> {
    this.#asked(from, this.nodeId, request)
    const { metadata } = this.process.node!
    const answer = await this.#endpoints.answer(request)
    return { ...answer, headers: { 'x-metadata-version': `${metadata.image.version}` } }
  }
}
