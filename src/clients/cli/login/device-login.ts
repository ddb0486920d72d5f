import { FatalError } from 'dmq-wire/base/errors'
import { printable } from 'dmq-wire/base/printable'
import { sleep } from '../../../shared/io/clock.ts'
import { nodeClock } from '../../../shared/io/node-clock.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { TokenView } from '../../../shared/protocol/rest/security-schemas.ts'
import type { Session } from '../session.ts'

/** RFC 8628, section 3.5. */
const SLOWER_MS = 5_000

/** Lets a person confirm a code at the cluster's issuer, in any browser. Resolves with a token of the cluster. */
export async function deviceLogin({ client, note }: Session): Promise<TokenView> {
  const begun = await client.call(routes.beginDeviceSignOn, { body: {} })
  const { deviceCode, url, userCode } = begun
  note('DEVICE_LOGIN', `open ${printable(url)} and confirm the code ${printable(userCode)}`)
  const end = nodeClock.monotonic() + begun.expiresInMs
  for (let { intervalMs } = begun; nodeClock.monotonic() < end;) {
    await sleep(nodeClock, intervalMs)
    const found = await client.call(routes.pollDeviceSignOn, { body: { deviceCode } })
    if ('token' in found) return found
    if (found.slowDown) intervalMs += SLOWER_MS
  }
  throw new FatalError('the code has expired before it was confirmed. Run dmq login --sso again')
}
