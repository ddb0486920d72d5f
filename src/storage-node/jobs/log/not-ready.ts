/** Thrown where a record is damaged, or this node leads no more. Its request is to be sent again. */
export class NotLeaderOrNotReady extends Error {}

export function unlessNotReady<T, const Otherwise>(
  promise: Promise<T>,
  otherwise: Otherwise,
): Promise<T | Otherwise> {
  return promise.catch(error => (error instanceof NotLeaderOrNotReady ? otherwise : Promise.reject(error)))
}
