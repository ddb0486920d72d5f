import { byPath, type Part, type RouteReference } from '../protocol/rest/texts/route-reference.ts'
import { bySubject, INTERNAL } from '../protocol/rest/texts/route-subjects.ts'
import type { Field } from '../protocol/rest/texts/schema-fields.ts'

type Info = { readonly title: string; readonly version: string }

/**
 * Yields a readable page about the routes of a node: no script, nothing loaded from elsewhere. It comes in pieces, so that
 * the node can do other work between them.
 */
export function* docsPage({ title, version }: Info, routes: readonly RouteReference[]): Generator<string> {
  const subjects = bySubject(routes.toSorted(byPath))
  yield `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>${html(title)}</title><style>${STYLE}</style>
<main><h1 id="top">${html(title)} <small>${html(version)}</small></h1>
<p>The same contract for programs: <a href="/openapi.json">/openapi.json</a>. A response with a status of 4xx or 5xx is <code>{"error": {"code", "message", "details"?}}</code>.</p>
<nav><ul>${subjects.map(([subject]) => `<li><a href="#${anchorOf(subject)}">${html(subject)}</a>`).join('')}</ul></nav>\n`
  for (const [subject, ofSubject] of subjects) {
    yield indexOf(subject, ofSubject)
    for (const route of ofSubject) yield section(route)
  }
  yield '</main></html>'
}

function indexOf(subject: string, routes: readonly RouteReference[]): string {
  const note =
    subject === INTERNAL ? '<p>Nodes call these routes on each other. Applications do not need them.</p>' : ''
  const rows = routes.map(
    route => `<tr><td><a href="#${anchorOfRoute(route)}">${nameOf(route)}</a><td>${html(route.summary)}`,
  )
  return `<h2 id="${anchorOf(subject)}">${html(subject)}</h2><p><a href="#top">All subjects</a></p>${note}<table class="index">${rows.join('')}</table>\n`
}

function section(route: RouteReference): string {
  return `<section><h3 id="${anchorOfRoute(route)}">${nameOf(route)}</h3>
<p>${html(route.summary)} ${html(route.description)}</p>${route.parts.map(part).join('')}</section>\n`
}

function part({ title, note, fields }: Part): string {
  const head = '<tr><th>field<th>type<th>description'
  const table = fields.length === 0 ? '' : `<table>${head}${fields.map(row).join('')}</table>`
  return `<h4>${html(title)} <i>${html(note)}</i></h4>${table}`
}

function row({ path, type, isOptional, description }: Field): string {
  const name = html(path).replaceAll('.', '.<wbr>')
  return `<tr><td><code>${name}</code>${isOptional ? ' <i>optional</i>' : ''}<td>${html(type)}<td>${html(description)}`
}

function nameOf({ method, path }: RouteReference): string {
  return `<b>${html(method)}</b> <code>${html(path)}</code>`
}

function anchorOfRoute({ method, path }: RouteReference): string {
  return anchorOf(`${method} ${path}`)
}

function anchorOf(text: string): string {
  return (text.toLowerCase().match(/\w+/g) ?? []).join('-')
}

function html(text: string): string {
  return text
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;')
}

const STYLE =
  'body{font:15px/1.5 system-ui,sans-serif;max-width:70rem;margin:2rem auto;padding:0 1rem;color:#222}' +
  'nav ul{columns:20rem}h2{margin:3rem 0 0}b{color:#075}i{color:#666;font-weight:400}h4{margin:1rem 0 .2rem}' +
  'h3{font-size:1rem;margin:2rem 0 .3rem;border-top:1px solid #bbb;padding-top:1rem}h3,td{overflow-wrap:anywhere}' +
  'table{border-collapse:collapse;table-layout:fixed;width:100%}th{text-align:left}th:not(:last-child){width:27%}' +
  'td{padding:.15rem .8rem .15rem 0;vertical-align:top;border-top:1px solid #eee}.index a{text-decoration:none}'
