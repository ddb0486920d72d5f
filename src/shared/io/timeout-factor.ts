import type { Clock } from './clock.ts'
import type { World } from './world.ts'

/** Returns a world in which the limits of commits and of requests to other nodes are longer by a factor. */
export function withTimeoutFactor<Parts extends World & { readonly expiryClock?: Clock }>(
  parts: Parts,
  timeoutFactor: number,
): Parts {
  if (timeoutFactor === 1) return parts
  const { clock, expiryClock, sockets } = parts
  const stretched = (clock: Clock): Clock => ({
    monotonic: () => clock.monotonic(),
    epoch: () => clock.epoch(),
    timer: (delayMs, callback) => clock.timer(delayMs, callback),
    afterPending: callback => clock.afterPending(callback),
    timeoutFactor,
  })
  return {
    ...parts,
    clock: stretched(clock),
    ...(expiryClock && { expiryClock: stretched(expiryClock) }),
    sockets: { ...sockets, http: options => sockets.http({ ...options, timeoutFactor }) },
  }
}
