import { callNode } from 'dmq-wire/rest/client/call'
import { reasonOf } from 'dmq-wire/rest/client/request-failed'
import type { HttpClient } from '../../shared/io/http-client.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { KnownController } from './copy/metadata-copy.ts'

export type MetadataNode = { readonly id: number; readonly url: string }

const ASK_TIMEOUT_MS = 1_000

/** The metadata nodes as a storage node knows them, and its way to them. */
export class MetadataNodes {
  /** Those of the configuration. */
  readonly nodes: readonly MetadataNode[]
  readonly http: HttpClient
  /** Addresses that the controller has named. Voters may have been added, replaced or moved since the configuration was written. */
  learnedUrls: readonly string[] = []

  constructor(nodes: readonly MetadataNode[], http: HttpClient) {
    this.nodes = nodes
    this.http = http
  }

  /** The addresses whose answers this node trusts. */
  get urls(): string[] {
    return [...new Set([...this.nodes.map(({ url }) => url), ...this.learnedUrls])]
  }

  /** Resolves with whether a trusted node names this address as the controller's. */
  async namesController(controllerUrl: string): Promise<boolean> {
    const asking = this.urls.map(async url => {
      const answer = await this.#askController(url)
      if (typeof answer === 'string' || answer.url !== controllerUrl) throw new Error('it names another')
    })
    return Promise.any(asking).then(
      () => true,
      () => false,
    )
  }

  /**
   * Asks all metadata nodes at once who the controller is; the answer of the latest term counts. Returns a text, the reasons, when none was named.
   * The controller itself must answer, too. The others may hear it while nothing answers at its address: it listens elsewhere, or is cut off from here.
   */
  async findController(): Promise<KnownController | string> {
    const { urls } = this
    const answers = await Promise.all(urls.map(url => this.#askController(url)))
    const found = answers.filter(answer => typeof answer !== 'string').sort((a, b) => b.term - a.term)
    if (found[0] === undefined) return answers.join('; ')
    const { id, url } = found[0]
    const itself = answers[urls.indexOf(url)] ?? (await this.#askController(url))
    return typeof itself === 'string'
      ? `controller ${id} does not answer at its address: ${itself}`
      : found[0]
  }

  async #askController(url: string): Promise<KnownController | string> {
    try {
      const node = { http: this.http, url, timeoutMs: ASK_TIMEOUT_MS }
      const { controllerId: id, url: controllerUrl, term } = await callNode(node, routes.describeController)
      if (id === undefined || !controllerUrl || term === undefined) return `${url}: it names no controller`
      return { id, url: controllerUrl, term }
    } catch (error) {
      return `${url}: ${reasonOf(error)}`
    }
  }
}

/** Explains why a controller that was found is not followed: this node has followed one of a later term. */
export function deposedText(
  { url, term }: { readonly url: string; readonly term: number },
  known: number,
): string {
  return (
    `the one at ${url} is of term ${term}, and this node has followed one of term ${known}. Either it was deposed, and ` +
    'has not heard of it; or the metadata nodes were put back from a backup without dmq recover: see docs/operating/metadata-recovery.md, "Backup and restore"'
  )
}
