import { connect, type Socket } from 'node:net'
import { dirname, extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { deserialize, serialize } from 'node:v8'
import { Worker } from 'node:worker_threads'
import { requireNode } from 'dmq-wire/base/node-version'

requireNode('dmq/testing', process.versions)

// In Jest, a module knows its URL, but not its path.
const here = fileURLToPath(import.meta.url)
/** True: a clone of the repository uses the compiled thread, which starts in half the time. DMQ_COMPILED=1 asks for it, as for the program `dmq`. */
const isCompiled = extname(here) === '.ts' && process.env.DMQ_COMPILED === '1'
/** File of the thread: the compiled one, or the one beside this file with the same extension. */
const THREAD = isCompiled
  ? join(dirname(here), '..', '..', 'dist', 'testing', 'worker.cjs')
  : join(dirname(here), `worker${extname(here)}`)

/** Message that asks a thread to serve other processes as well. The thread answers with the address for {@link linkToRun}. */
export const SHARE = 'share'

/** Environment variable with that address. `dmq/testing/global` sets it. */
export const SHARED = 'DMQ_TESTING'

/** A way to the thread in which clusters run. */
export type Link = {
  send(message: unknown): void
  /** Sets whether the link keeps this process alive. */
  hold(isHeld: boolean): void
}

export type LinkEvents = {
  readonly heard: (message: unknown) => void
  /** Called when the link is broken: no message can come any more. */
  readonly ended: (error: Error) => void
}

/** Links to a new thread of this process. */
export function linkToThread({ heard, ended }: LinkEvents): Link {
  // Flags and hooks of the test runner are not meant for this thread, nor is its coverage, which would take 2 MB for each run.
  const env = { ...process.env, NODE_OPTIONS: '', NODE_V8_COVERAGE: '' }
  // By default the space for new objects grows with each cluster, and is not given back.
  const resourceLimits = { maxYoungGenerationSizeMb: 4 }

  const worker = new Worker(THREAD, { execArgv: [], env, resourceLimits })
  worker.unref()
  worker.on('message', heard)
  worker.on('error', error => ended(error as Error))
  worker.on('exit', () => ended(new Error('the thread of the clusters has ended')))

  return {
    send: message => worker.postMessage(message),
    hold: isHeld => (isHeld ? worker.ref() : worker.unref()),
  }
}

/** Links to the thread that all processes of a test run share. */
export function linkToRun(address: string, { heard, ended }: LinkEvents): Link {
  const [port, secret] = address.split(' ')
  const socket = connect(Number(port), '127.0.0.1')
  socket.on('error', ended)
  socket.on('close', () => ended(new Error('the clusters of this run have ended')))
  onMessage(socket, heard)
  sendMessage(socket, secret)
  return {
    send: message => sendMessage(socket, message),
    hold: isHeld => void (isHeld ? socket.ref() : socket.unref()),
  }
}

const LENGTH_BYTES = 4

/** Sends any value that can be cloned. Its length comes first. */
export function sendMessage(socket: Socket, message: unknown): void {
  const body = serialize(message)
  const length = Buffer.alloc(LENGTH_BYTES)
  length.writeUInt32BE(body.length)
  socket.write(Buffer.concat([length, body]))
}

export function onMessage(socket: Socket, heard: (message: unknown) => void): void {
  let received = Buffer.alloc(0)
  socket.on('data', chunk => {
    received = Buffer.concat([received, chunk as Buffer])
    while (received.length >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + received.readUInt32BE()
      if (received.length < end) return
      const body = received.subarray(LENGTH_BYTES, end)
      received = received.subarray(end)
      heard(deserialize(body))
    }
  })
}
