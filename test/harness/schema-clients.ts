import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import type { Program } from './installed.ts'

/** A program that speaks the protocol of `foreign-client.ts`. `.ci/schema-clients` installs them all. */
export type SchemaProgram = Program & { readonly command: readonly [string, ...string[]] }

export const SCHEMA_CLIENTS_FOLDER = join('.dmq', 'clients', 'schemas')
export const AVRO_LIBRARY = join(SCHEMA_CLIENTS_FOLDER, 'avro')

const source = (name: string): string => join(import.meta.dirname, 'clients', 'schemas', name)
const built = (name: string): string => join(SCHEMA_CLIENTS_FOLDER, name)
const PYTHON = built('python/bin/python')

/** Loads a package that is installed for these clients alone: they bring hundreds of others. */
export const requireClient = createRequire(resolve(built('node/package.json')))

function program(name: string, ...command: [string, ...string[]]): SchemaProgram {
  return { name, command, isInstalled: () => existsSync(built('done')) }
}

export const AVRO_REFEREE = program(
  "Java's Avro library",
  'java',
  '-XX:TieredStopAtLevel=1',
  '-cp',
  `${AVRO_LIBRARY}/*:${built('java')}`,
  'AvroReferee',
)
export const PROTOC = program('protoc', PYTHON, source('protoc.py'))

export const PYTHON_SERIALIZERS = program('confluent-kafka for Python', PYTHON, source('confluent.py'))
export const NODE_SERIALIZERS = program(
  '@confluentinc/schemaregistry',
  process.execPath,
  source('confluent.mjs'),
)
export const KAFKAJS_SERIALIZERS = program(
  '@kafkajs/confluent-schema-registry',
  process.execPath,
  source('kafkajs.mjs'),
)
export const FRANZ_GO_REGISTRY = program("franz-go's sr", built('go-client'))
