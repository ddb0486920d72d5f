import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Consensus, Leadership } from '../../metadata-node/consensus/consensus.ts'
import type { BrokerLink, BrokerLinks } from '../../metadata-node/controller/brokers/broker-links.ts'
import type { MetadataState } from '../../metadata-node/node/metadata-state.ts'
import type { Hello, Session } from '../../shared/io/session.ts'
import type { Refused, SessionNetwork } from '../../shared/io/session-network.ts'
import type { SessionEndpoints } from '../../shared/rest/session-endpoints.ts'
import type { Log } from '../log/logger.ts'

type Parts = {
  readonly links: BrokerLinks
  readonly api: Pick<SessionEndpoints<never>, 'answer'>
  readonly consensus: Consensus
  readonly metadata: MetadataState
  readonly log: Log
  /** The network that sessions come in on. */
  readonly network: Pick<SessionNetwork, 'accept'>
}

/** Joins the sessions that storage nodes open to this node with the controller's links and the endpoints that they reach. */
export class BrokerSessions {
  readonly #parts: Parts
  /** Term of the leadership that the sessions belong to. Null: this node is not the controller. */
  #term: number | null = null

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Ends all sessions when the controller changes. A session is with the controller of one term; with the next one it is opened again. */
  leadershipChanged({ ready, term }: Leadership): void {
    const now = ready ? term : null
    if (this.#term !== null && this.#term !== now)
      this.#parts.links.closeAll('this node is not the controller any more')
    this.#term = now
  }

  accept(request: IncomingMessage, socket: Socket, head: Buffer): void {
    this.#parts.network.accept(request, socket, head, {
      refusal: hello => this.#refusal(hello),
      proven: (hello, session) => this.#opened(hello, session),
    })
  }

  #refusal({ brokerId, brokerEpoch, incarnationId }: Hello): Refused | null {
    if (this.#term === null)
      return { status: 503, code: 'NOT_CONTROLLER', message: 'this node is not the controller' }
    const broker = this.#parts.metadata.image.broker(brokerId)
    if (broker === undefined)
      return { status: 404, code: 'UNKNOWN_BROKER', message: `broker ${brokerId} is not registered` }
    if (broker.incarnationId === incarnationId && broker.brokerEpoch === brokerEpoch) return null
    const message = `broker ${brokerId} is registered by another process, or with another epoch than ${brokerEpoch}: register again`
    return { status: 409, code: 'STALE_BROKER_EPOCH', message }
  }

  #opened(hello: Hello, session: Session) {
    const { links, api, log } = this.#parts
    const { brokerId, brokerEpoch } = hello
    const link: BrokerLink = {
      brokerId,
      brokerEpoch,
      request: (name, body, timeoutMs) => session.request(name, body, timeoutMs),
      close: reason => session.close(reason),
    }

    // Checked again: something may have changed while the key was proved.
    const refused = this.#refusal(hello)
    if (refused !== null) session.close(refused.message)
    else {
      links.opened(link)
      log('debug', 'session.opened', `broker ${brokerId} opened a session, epoch ${brokerEpoch}`, {
        brokerId,
      })
    }

    return {
      respond: (name: string, body: unknown) => {
        links.heard(link)
        return api.answer(name, body, brokerId)
      },
      closed: (reason: string) => {
        links.closed(link, reason)
        log('debug', 'session.closed', `the session of broker ${brokerId} is over: ${reason}`, { brokerId })
      },
    }
  }
}
