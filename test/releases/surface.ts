// The names that programs rely on, as lines of text. Those of the last release are kept: see `releases.test.ts`.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import { ERRORS } from 'dmq-wire/base/errors'
import { createProgram } from '../../src/program.ts'
import { OPTIONS } from '../../src/server/options/options.ts'
import { LOG_EVENTS } from '../../src/shared/base/log-events.ts'
import type { Fields } from '../../src/shared/protocol/kafka/fields.ts'
import { WireWriter } from '../../src/shared/protocol/kafka/wire-writer.ts'
import * as messages from '../../src/shared/protocol/peers/messages.ts'
import { SERVED_APIS } from '../../src/storage-node/kafka-api/kafka-api.ts'
import { documented } from '../api/metrics-page.ts'
import { Cluster } from '../harness/cluster.ts'
import { readFrom } from '../harness/http.ts'
import { root } from '../harness/program.ts'

export const NAMES_FILE = join(import.meta.dirname, 'names.txt')

type Schema = { [keyword: string]: any }

/** Returns the lines of this tree, sorted. */
export async function surface(): Promise<string[]> {
  const options = Object.values(OPTIONS).map(({ key, flag, env }) => `option ${key} --${flag} ${env}`)
  const apis = SERVED_APIS.flatMap(({ name, versions: { min, max } }) =>
    Array.from({ length: max - min + 1 }, (_, i) => `kafka ${name} ${min + i}`),
  )
  const served = await routes()
  const commands = commandsOf(createProgram())
  const events = Object.keys(LOG_EVENTS).map(name => `event ${name}`)
  const errors = Object.keys(ERRORS).map(code => `error ${code}`)
  const metrics = documented().flatMap(({ name, type, labels }) => [
    `metric ${name} ${type}`,
    ...labels.map(label => `metric ${name} ${label}=`),
  ])
  const libraries = [
    ...library('testing', 'src/testing', ['index', 'global', 'types']),
    ...library('queue', 'packages/dmq-queue/src', ['index', 'types']),
    ...library('bullmq', 'packages/dmq-bullmq/src', ['index', 'types']),
    ...Object.keys(
      JSON.parse(readFileSync(join(root, 'packages/dmq-bullmq/package.json'), 'utf8')).exports,
    ).map(path => `bullmq exports ${path}`),
  ]
  return [
    ...new Set([
      ...served,
      ...commands,
      ...options,
      ...apis,
      ...events,
      ...errors,
      ...metrics,
      ...libraries,
      ...peerMessages(),
    ]),
  ].sort()
}

/** Returns the messages between storage nodes. Binary fields have their positions and types, since those make their bytes. */
export function peerMessages(): string[] {
  return Object.values(messages).flatMap(({ name, version, shape }) => {
    const fieldsIn = (side: 'request' | 'response'): string[] => {
      if (shape === undefined) return []
      return 'fields' in shape ? layoutOf(shape.fields[side]) : fieldsOf(shape.schemas[side])
    }
    const sides = (['request', 'response'] as const).flatMap(side =>
      fieldsIn(side).map(field => ` ${side} ${field}`),
    )
    return ['', ...sides].map(rest => `peer ${name} ${version}${rest}`)
  })
}

function layoutOf(fields: Fields, prefix = ''): string[] {
  const untagged = Object.values(fields).filter(({ tag }) => tag === null).length
  return [`${prefix}has ${untagged}`].concat(
    Object.values(fields).flatMap((field, i) => {
      const at = `${prefix}${field.tag === null ? i : `tag${field.tag}`}.`
      const inner = field.parts.item ?? field.parts.present ?? field
      if (inner.parts.fields !== undefined) return layoutOf(inner.parts.fields, at)
      const writer = new WireWriter()
      inner.codec(0, true).write(writer, inner.initial)
      const { words } = inner.parts
      const type = `${inner === field ? '' : 'item '}${words === undefined ? typeof inner.initial : 'number'}`
      const codes = words?.map((word, code) => `${at}code ${code} ${word}`) ?? []
      return [`${at}${type} of ${Buffer.concat(writer.finish()).length}`, ...codes]
    }),
  )
}

/** Returns the routes of both kinds of node, with the fields of their requests and answers. */
async function routes(): Promise<string[]> {
  await using cluster = await Cluster.prepare({ metadata: 1, storage: 1 })
  for (const node of cluster.all) node.start()
  const all = cluster.all.map(async node => {
    const { paths } = await readFrom(node, '/openapi.json')
    return Object.entries<Schema>(paths).flatMap(([path, methods]) =>
      Object.entries<Schema>(methods).flatMap(([method, one]) =>
        linesOf(`${node.kind} ${method.toUpperCase()} ${path}`, one),
      ),
    )
  })
  return (await Promise.all(all)).flat()
}

function linesOf(route: string, { parameters = [], requestBody, responses }: Schema): string[] {
  const schemaOf = (part?: Schema): Schema => part?.content?.['application/json']?.schema ?? {}
  const answers = Object.entries<Schema>(responses).filter(([status]) => status.startsWith('2'))
  return [
    `route ${route}`,
    ...parameters.map((one: Schema) => `route ${route} ${one.in} ${one.name}`),
    ...fieldsOf(schemaOf(requestBody)).map(field => `route ${route} body ${field}`),
    ...answers.flatMap(([status, answer]) =>
      fieldsOf(schemaOf(answer)).map(field => `route ${route} ${status} ${field}`),
    ),
  ]
}

function fieldsOf(schema: Schema, prefix = ''): string[] {
  const inner = [
    schema.items,
    schema.additionalProperties,
    ...(schema.anyOf ?? []),
    ...(schema.oneOf ?? []),
    ...(schema.allOf ?? []),
  ]
  const own = Object.entries<Schema>(schema.properties ?? {}).flatMap(([name, one]) => [
    prefix + name,
    ...fieldsOf(one, `${prefix}${name}.`),
  ])
  return [...own, ...inner.filter(one => typeof one === 'object').flatMap(one => fieldsOf(one, prefix))]
}

/** Returns the flags of a command, and all commands below it. */
function commandsOf(command: Command, name = 'dmq'): string[] {
  const flags = command.options.flatMap(({ short, long }) => [short, long]).filter(flag => flag !== undefined)
  return [
    ...[...flags, '-h', '--help'].map(flag => `command ${name} ${flag}`),
    ...command.commands.flatMap(one => [
      ...[one.name(), ...one.aliases()].map(word => `command ${name} ${word}`),
      ...commandsOf(one, `${name} ${one.name()}`),
    ]),
  ]
}

/** Returns the exports of `dmq/testing`, `dmq-queue` or `dmq-bullmq`, and the members of its types. */
function library(entry: string, room: string, files: readonly string[]): string[] {
  return files.flatMap(file => {
    const source = readFileSync(join(root, room, `${file}.ts`), 'utf8').replaceAll(/\/\*[\s\S]*?\*\//g, '')
    return source.split(/^(?=export )/m).flatMap(part => {
      const [, name] = /^export (?:async function|function|type|interface|const) (\w+)/.exec(part) ?? []
      const [, listed] = /^export (?:type )?\{([^}]*)\}/.exec(part) ?? []
      if (listed !== undefined)
        return (listed.match(/\w+(?=\s*(,|$))/g) ?? []).map(one => `${entry} ${file} ${one}`)
      if (name === undefined)
        return (part.match(/(?<=\bas )\w+|(?<=^export )default/g) ?? []).map(one => `${entry} ${file} ${one}`)
      const members =
        file === 'types'
          ? (part.match(
              /(?<=^ +(readonly )?|\{ readonly |; readonly )\w+(?=\??[:(<])|(?<=[=|] ')[\w-]+(?=')/gm,
            ) ?? [])
          : []
      return [`${entry} ${file} ${name}`, ...members.map(member => `${entry} ${file} ${name}.${member}`)]
    })
  })
}
