import { printableLines } from 'dmq-wire/base/printable'

/** Prints text for people. Whatever it holds, it does nothing to a terminal. */
export function printText(text: string, stream: NodeJS.WriteStream = process.stdout): void {
  stream.write(`${printableLines(text)}\n`)
}

/** Prints JSON. It has escapes for most control characters; a terminal gets them for the others, too. */
export function printJson(json: string, stream: NodeJS.WriteStream = process.stdout): void {
  stream.write(`${stream.isTTY ? printableLines(json) : json}\n`)
}
