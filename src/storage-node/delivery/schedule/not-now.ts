/** Thrown where a record is damaged, or this node leads no more. Its request is to be sent again. */
export class NotNow extends Error {}

export function unlessNotNow<T, const Otherwise>(
  promise: Promise<T>,
  otherwise: Otherwise,
): Promise<T | Otherwise> {
  return promise.catch(error => (error instanceof NotNow ? otherwise : Promise.reject(error)))
}
