import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { listenAtAll } from '../../src/shared/io/listen.ts'

/** Returns ports that were free a moment ago. No other test gets them while this process lives. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = []
  while (ports.length < count) ports.push(...(await freePortsInRow(1)))
  return ports
}

/** The same, with numbers that follow each other. */
export async function freePortsInRow(count: number): Promise<number[]> {
  for (;;) {
    // The system hands out ports above this range to any process that asks, so one could be taken before we use it. `fetch` refuses to
    // call some lower ports: the highest of those is 10080.
    const first = randomInt(10_081, 32_000)
    const ports = Array.from({ length: count }, (_, i) => first + i)
    if ((await Promise.all(ports.map(isOurs))).every(Boolean)) return ports
  }
}

async function isOurs(port: number): Promise<boolean> {
  if (!(await claim(port))) return false
  const server = createServer()
  const isFree = await listenAtAll(server, { host: 'localhost', port }).then(
    () => true,
    () => false,
  )
  if (isFree) await new Promise(resolve => server.close(resolve))
  return isFree
}

/**
 * Claims a port among the tests that run at the same time; false: another test has it. The claim is the UDP port of the same number. It also holds
 * while a node is not started yet, or is down, and the system ends it with this process.
 */
async function claim(port: number): Promise<boolean> {
  const socket = createSocket('udp4').bind(port, '127.0.0.1').unref()
  try {
    await once(socket, 'listening')
    return true
  } catch (error) {
    socket.close()
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false
    throw error
  }
}
