import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { decodeText } from 'dmq-wire/base/decode-text'
import { FatalError, messageOf } from 'dmq-wire/base/errors'
import { printable } from 'dmq-wire/base/printable'
import { requireTextFile } from 'dmq-wire/io/text-file'

/** Reads a password from a file, from a pipe, or unseen from the terminal. It is never an argument: other users of the machine see those. */
export async function readPassword(file: string | undefined, prompt: string, isNew = false): Promise<string> {
  if (file !== undefined || !process.stdin.isTTY) {
    const content = file === undefined ? await pipedText() : requireTextFile(file)
    const [line] = content.split(/\r\n?|\n/)
    if (line) return line
    throw new FatalError(
      `the first line of ${file ?? 'the standard input'} is empty; the password is expected there`,
    )
  }

  const password = await typed(prompt)
  if (isNew && (await typed('Once more')) !== password)
    throw new FatalError('the two passwords differ; nothing was changed')
  return password
}

async function pipedText(): Promise<string> {
  try {
    return decodeText(await buffer(process.stdin))
  } catch (error) {
    throw new FatalError(`the standard input cannot be read: ${messageOf(error)}`)
  }
}

async function typed(prompt: string): Promise<string> {
  const lines = createInterface({
    input: process.stdin,
    output: new Writable({ write: (_, __, done) => done() }),
    terminal: true,
  })
  lines.on('SIGINT', () => process.exit(130))
  process.stderr.write(`${printable(prompt)}: `)
  try {
    return await lines.question('')
  } finally {
    lines.close()
    process.stderr.write('\n')
  }
}
