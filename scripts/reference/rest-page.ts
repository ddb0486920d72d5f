import type { Part, RouteReference } from '../../src/shared/protocol/rest/texts/route-reference.ts'
import { bySubject } from '../../src/shared/protocol/rest/texts/route-subjects.ts'
import { code, linkTo, page, table, text } from './markdown.ts'
import { routeReferences } from './route-references.ts'

const SHOWN = ['Queues and jobs', 'Delayed, unique and repeating jobs', 'Records']

const INTRODUCTION = `This page has the routes for jobs and records. All routes are in \`dist/openapi.json\` of the package, and each node describes its own
at \`/docs\` and \`/openapi.json\`. Metadata nodes serve the paths under \`/api/v1/metadata\`, and storage nodes (brokers) those under \`/api/v1/storage\`.

Bodies are JSON, unless a route names another media type. A response with a status of 4xx or 5xx is
\`{"error": {"code", "message", "details"?}}\`, with one of [the error codes](errors.md). In the name of a field, \`[]\` stands for each item
of an array, and \`*\` for each key of a map. [The commands](commands.md) and [the dmq-queue library](dmq-queue.md) call these routes.`

const REPEATED_MAX = 3

/** Where each list of fields stands first, by its JSON. */
type Printed = Map<string, string>

export function restPage(): string {
  const subjects = bySubject(routeReferences().filter(({ subject }) => SHOWN.includes(subject)))
  const printed: Printed = new Map()
  return page('REST API', 'the routes and their schemas', [
    INTRODUCTION,
    subjects.map(([subject]) => `- ${linkTo(subject)}`).join('\n'),
    ...subjects.flatMap(([subject, routes]) => [`## ${subject}`, ...subjectBlocks(routes, printed)]),
  ])
}

function subjectBlocks(routes: readonly RouteReference[], printed: Printed): string[] {
  // A route that both kinds of node serve in the same way is described once.
  const sameness = (route: RouteReference): string =>
    JSON.stringify({ ...route, path: route.path.replace(/^\/api\/v1\/\w+/, '') })
  const groups = [...Map.groupBy(routes, sameness).values()]
  const rows = groups.map(([route]) => [linkTo(nameOf(route!), code(nameOf(route!))), text(route!.summary)])
  return [
    table(['route', 'purpose'], rows),
    ...groups.flatMap(([route, ...others]) => routeBlocks(route!, others, printed)),
  ]
}

function routeBlocks(route: RouteReference, others: readonly RouteReference[], printed: Printed): string[] {
  return [
    `### ${code(nameOf(route))}`,
    text(`${route.summary} ${route.description}`.trim()),
    ...others.map(other => `Also served as ${code(nameOf(other))}.`),
    ...route.parts.flatMap(part => partBlocks(route, part, printed)),
  ]
}

function partBlocks(route: RouteReference, { title, note, fields }: Part, printed: Printed): string[] {
  const heading = `**${title}**${note === '' ? '' : `: ${text(note)}`}`
  const place = `the ${title.toLowerCase()} of ${linkTo(nameOf(route), code(nameOf(route)))}`
  const same = placeOf(printed, fields, '', place)
  if (same !== undefined) return [heading, `The same fields as ${same}.`]
  const rows: string[][] = []
  for (let i = 0; i < fields.length; i++) {
    const { path, type, isOptional, description } = fields[i]!
    const inner = fields.filter(one => /^[.[]/.test(one.path.slice(path.length)) && one.path.startsWith(path))
    const prefix = `${path}${/^(\[\]|\.\*)*/.exec(inner[0]?.path.slice(path.length) ?? '')![0]}.`
    const earlier = placeOf(printed, inner, prefix, `${code(prefix.slice(0, -1))} in ${place}`)
    const rest = earlier === undefined ? [] : [`the same fields as ${earlier}`]
    const words = [...(description === '' ? [] : [text(description)]), ...rest]
    rows.push([code(path), text(isOptional ? `${type}, optional` : type), words.join('; ')])
    if (earlier !== undefined) i += inner.length
  }
  return [heading, table(['field', 'type', 'description'], rows)]
}

/** Returns where these fields stand already. Undefined: they stand `here` first, or are too few to send a reader elsewhere. */
function placeOf(printed: Printed, fields: Part['fields'], prefix: string, here: string): string | undefined {
  if (fields.length <= REPEATED_MAX) return undefined
  const shape = JSON.stringify(fields.map(one => ({ ...one, path: one.path.slice(prefix.length) })))
  const earlier = printed.get(shape)
  if (earlier === undefined) printed.set(shape, here)
  return earlier
}

function nameOf({ method, path }: RouteReference): string {
  return `${method} ${path}`
}
