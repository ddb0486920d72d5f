import { hostname } from 'node:os'
import { messageOf } from 'dmq-wire/base/errors'
import type { AppOptions } from '../shared/http/app.ts'
import { OwnHosts } from '../shared/http/own-hosts.ts'
import type { Services } from '../shared/io/services.ts'
import type { Log } from './log/logger.ts'
import type { Options } from './options/options.ts'
import { VERSION } from './version.ts'

/** Returns the options that the HTTP servers of both kinds of node have in common. */
export function front(
  { host, allowedHosts, advertisedListeners }: Options,
  { metadata, storage }: Services,
  log: Log,
): Pick<AppOptions, 'version' | 'ownHosts' | 'onCrowd' | 'onBug'> {
  const configured = [...metadata, ...storage].map(service => service.host)
  const advertised = Array.from((advertisedListeners ?? '').matchAll(/:\/\/([\w.-]+):/g), ([, name]) => name!)
  const named = (allowedHosts ?? '').split(',').map(name => name.trim())

  return {
    version: VERSION,
    ownHosts: new OwnHosts([
      hostname(),
      ...configured,
      ...advertised,
      ...named,
      ...(host === null ? [] : [host]),
    ]),
    onCrowd: connections =>
      log(
        'warn',
        'connections.full',
        `${connections} connections are open, as many as this node takes: for each new one, one that waits for its client is closed. Look who opens them; ulimit -Hn bounds them.`,
        { connections },
      ),
    onBug: (error, { method, url }) =>
      log('error', 'bug', `${method} ${url}: ${(error as Error).stack ?? messageOf(error)}`),
  }
}
