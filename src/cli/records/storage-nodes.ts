import { httpUrl } from '../../base/node-address.ts'
import type { BrokerView } from '../../protocol/rest/schemas.ts'
import { RequestFailed } from '../rest-client.ts'
import type { Session } from '../session.ts'

const BROKERS = { method: 'GET', path: '/api/v1/metadata/brokers' } as const
const STATUS = { method: 'GET', path: '/api/v1/storage/status?partitions=false' } as const

/**
 * Takes the storage nodes in turns: each of them serves the records of all partitions. They do so without the quorum,
 * and so does this. If no metadata node answers, it goes by the addresses that it knows.
 */
export class StorageNodes {
  readonly #session: Session
  #known: readonly string[] = []
  #untried: string[] = []

  constructor(session: Session) {
    this.#session = session
  }

  /** Resolves with the URL of the next node to try. After the last one it asks anew which run. */
  async next(): Promise<string> {
    if (this.#untried.length === 0) {
      this.#known = await this.#find()
      this.#untried = [...this.#known]
    }
    return this.#untried.shift()!
  }

  async #find(): Promise<readonly string[]> {
    const { client, storageUrls } = this.#session
    const told = await this.#online(0).catch(() => null)
    if (told !== null) return told
    if (this.#known.length > 0) return this.#known

    const answers = await Promise.all(storageUrls.map(url => client.askOne(url, STATUS).catch(() => null)))
    const running = storageUrls.filter((_, i) => answers[i] !== null)
    if (running.length > 0) return running
    return this.#online(this.#session.timeoutMs).catch((error: unknown) => {
      if (!(error instanceof RequestFailed) || !error.message.startsWith('no answer')) throw error
      throw new RequestFailed(
        error.code,
        `${error.message}. Without metadata nodes, name a storage node with -b`,
      )
    })
  }

  async #online(timeoutMs: number): Promise<string[]> {
    const { brokers } = await this.#session.client.send<{ brokers: readonly BrokerView[] }>(
      BROKERS,
      timeoutMs,
    )
    const live = brokers.filter(({ status }) => status === 'ONLINE')
    if (live.length > 0) return live.map(({ host, port }) => httpUrl(host, port))
    throw new RequestFailed(
      'UNREACHABLE',
      `none of ${brokers.length} storage nodes is ONLINE; dmq broker list tells why`,
    )
  }
}
