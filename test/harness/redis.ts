import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { listens } from './apache-kafka/kafka.ts'
import { freePorts } from './ports.ts'
import { peerPrograms } from './queue-peers.ts'
import { ForeignServer } from './server-process.ts'
import { until } from './until.ts'

const HOST = '127.0.0.1'

export type Redis = { readonly server: ForeignServer; readonly connection: { host: string; port: number } }

/** Starts one Redis that syncs each write before it answers, as DMQ does. Without `syncs` it has Redis's default: no log of writes. */
export async function startRedis(folder: string, { syncs = true } = {}): Promise<Redis> {
  const [port] = (await freePorts(1)) as [number]
  mkdirSync(folder, { recursive: true })
  const config = {
    port,
    bind: HOST,
    dir: folder,
    ...(syncs && { save: '', appendonly: 'yes', appendfsync: 'always' }),
  }
  const args = Object.entries(config).flatMap(([name, value]) => [`--${name}`, `${value}`])
  const connection = { host: HOST, port }
  const server = new ForeignServer('Redis', connection, [join(peerPrograms(), 'redis-server'), ...args], {})
  await until('Redis listens', () => listens(port))
  return { server, connection }
}
