import type { Part, RouteReference } from '../../src/shared/protocol/rest/route-reference.ts'
import { bySubject, INTERNAL } from '../../src/shared/protocol/rest/route-subjects.ts'
import { code, linkTo, page, table, text } from './markdown.ts'
import { routeReferences } from './route-references.ts'

const INTRODUCTION = `Metadata nodes serve the paths under \`/api/v1/metadata\` and \`/api/v1/raft\`, and storage nodes (brokers) those under
\`/api/v1/storage\`. Each node describes its own routes at \`/docs\`, and as OpenAPI at \`/openapi.json\`.

Bodies are JSON, unless a route names another media type. A response with a status of 4xx or 5xx is
\`{"error": {"code", "message", "details"?}}\`, with one of [the error codes](errors.md). In the name of a field, \`[]\` stands for each item
of an array, and \`*\` for each key of a map. [The commands](commands.md) and [the dmq-queue library](dmq-queue.md) call these routes.`

export function restPage(): string {
  const subjects = bySubject(routeReferences())
  return page('REST API', 'the routes and their schemas', [
    INTRODUCTION,
    subjects.map(([subject]) => `- ${linkTo(subject)}`).join('\n'),
    ...subjects.flatMap(([subject, routes]) => [
      `## ${subject}`,
      ...(subject === INTERNAL ? internalBlocks(routes) : subjectBlocks(routes)),
    ]),
  ])
}

function internalBlocks(routes: readonly RouteReference[]): string[] {
  return [
    "Nodes call these routes on each other. Applications do not need them. A node's `/docs` has their fields.",
    table(
      ['route', 'purpose'],
      routes.map(route => [code(nameOf(route)), text(route.summary)]),
    ),
  ]
}

function subjectBlocks(routes: readonly RouteReference[]): string[] {
  // A route that both kinds of node serve in the same way is described once.
  const sameness = (route: RouteReference): string =>
    JSON.stringify({ ...route, path: route.path.replace(/^\/api\/v1\/\w+/, '') })
  const groups = [...Map.groupBy(routes, sameness).values()]
  const rows = groups.map(([route]) => [linkTo(nameOf(route!), code(nameOf(route!))), text(route!.summary)])
  return [
    table(['route', 'purpose'], rows),
    ...groups.flatMap(([route, ...others]) => routeBlocks(route!, others)),
  ]
}

function routeBlocks(route: RouteReference, others: readonly RouteReference[]): string[] {
  return [
    `### ${code(nameOf(route))}`,
    text(`${route.summary} ${route.description}`.trim()),
    ...others.map(other => `Also served as ${code(nameOf(other))}.`),
    ...route.parts.flatMap((part, i) => partBlocks(part, route.parts.slice(0, i))),
  ]
}

function partBlocks({ title, note, fields }: Part, earlier: readonly Part[]): string[] {
  const heading = `**${title}**${note === '' ? '' : `: ${text(note)}`}`
  const same = earlier.find(
    part => fields.length > 1 && JSON.stringify(part.fields) === JSON.stringify(fields),
  )
  if (same !== undefined) return [heading, `The same fields as in the ${same.title.toLowerCase()}.`]
  const rows = fields.map(({ path, type, isOptional, description }) => [
    code(path),
    text(isOptional ? `${type}, optional` : type),
    text(description),
  ])
  return [heading, table(['field', 'type', 'description'], rows)]
}

function nameOf({ method, path }: RouteReference): string {
  return `${method} ${path}`
}
