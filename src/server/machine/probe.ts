import { get } from 'node:http'
import { json } from 'node:stream/consumers'
import type { NodeAddress } from 'dmq-wire/base/node-address'

export type Probed = NodeAddress & {
  /** Such as `storage node 101`. */
  readonly name: string
}

/** Asks a health route of a node on this machine, which needs neither TLS nor a login. Returns why the node is not well; null: it is. */
export function probe({ name, host, port }: Probed, path: string, timeoutMs: number): Promise<string | null> {
  return new Promise(resolve => {
    get({ host, port, path, agent: false, signal: AbortSignal.timeout(timeoutMs) }, async answer => {
      const { reasons = [] } = ((await json(answer).catch(() => null)) ?? {}) as { reasons?: string[] }
      const why = reasons.length === 0 ? '' : ` (${reasons.join('; ')})`
      resolve(answer.statusCode === 200 ? null : `${name} answers ${answer.statusCode} at port ${port}${why}`)
    }).on('error', () => resolve(`${name} does not answer`))
  })
}
