/** `first`: as a search tells it. */
export function undecodedText(first: string): string {
  return `this leaves out records that cannot be decoded, and might match. The first is ${first}`
}
