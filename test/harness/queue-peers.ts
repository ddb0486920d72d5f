// The other job queues are installed when a row first needs them, and are no dependencies of the package.

import { spawnSync } from 'node:child_process'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'

const FOLDER = resolve('.dmq', 'queue-peers')
const SERVERS = ['redis-server=8.8.0', 'rabbitmq-server=4.2.5']
const CLIENTS = [
  'bullmq@6.9.14',
  'bullmq-oldest@npm:bullmq@6.0.0',
  'bullmq-5@npm:bullmq@5.81.6',
  'bullmq-5-old@npm:bullmq@5.7.15',
  'ioredis@6.2.0',
  'pg@8.23.1',
  'amqplib@2.4.6',
]

function installOnce(folder: string, program: string, args: readonly string[]): void {
  const done = `${folder}.done`
  const wanted = args.filter(arg => arg !== folder).join(' ')
  const isInstalled = (): boolean => existsSync(done) && readFileSync(done, 'utf8') === wanted
  if (isInstalled()) return
  mkdirSync(FOLDER, { recursive: true })
  // Files of tests run side by side, and two installs into one folder break each other. The lock lasts until its file is closed.
  const lock = openSync(`${folder}.lock`, 'w')
  try {
    spawnSync('flock', ['3'], { stdio: ['ignore', 'ignore', 'inherit', lock] })
    if (isInstalled()) return
    const { status, error } = spawnSync(program, args, { stdio: ['ignore', 'ignore', 'inherit'] })
    if (status !== 0)
      throw new Error(`${program} ${args.join(' ')} has failed${error ? `; is ${program} installed?` : ''}`)
    writeFileSync(done, wanted)
  } finally {
    closeSync(lock)
  }
}

/** Returns the folder with the programs of Redis and RabbitMQ, from conda-forge. */
export function peerPrograms(): string {
  const folder = join(FOLDER, 'servers')
  installOnce(folder, 'micromamba', ['create', '-y', '-q', '-p', folder, '-c', 'conda-forge', ...SERVERS])
  return join(folder, 'bin')
}

type Client = 'bullmq' | 'bullmq-oldest' | 'bullmq-5' | 'bullmq-5-old' | 'amqplib'

export function peerClient(name: Client): any {
  return createRequire(join(peerModules(), 'any.js'))(name)
}

/** Returns the folder `node_modules` that has the clients. */
export function peerModules(): string {
  const folder = join(FOLDER, 'clients')
  installOnce(folder, 'npm', ['install', '--prefix', folder, '--ignore-scripts', '--no-audit', ...CLIENTS])
  return join(folder, 'node_modules')
}
