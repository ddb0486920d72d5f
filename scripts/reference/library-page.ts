import { type Commented, type Declaration, exportsOf, membersOf, signatureOf } from './declarations.ts'
import { code, codeBlock, linkTo, page, table, text } from './markdown.ts'

/** What a reader calls comes before the types of its arguments. */
const KINDS: Readonly<Record<Declaration['kind'], string>> = {
  function: 'Functions',
  const: 'Constants',
  interface: 'Interfaces',
  class: 'Classes',
  type: 'Types',
}
const METHOD = /^(?:static |async |get )*(\w+)\??[<(]/
const PROPERTY = /^(?:readonly )?(\S+?)(\?)?:\s+([\s\S]*)$/

/** Returns the page of a library. `entries` has the file of each name by which it is imported. */
export function libraryPage(
  title: string,
  introduction: string,
  entries: Readonly<Record<string, string>>,
): string {
  const exported = Object.entries(entries).flatMap(([entry, file]) =>
    exportsOf(file).map(one => ({ ...one, entry })),
  )
  const names = exported.map(({ name }) => name)
  const groups = Object.entries(KINDS)
    .map(([kind, heading]) => ({ heading, members: exported.filter(one => one.kind === kind) }))
    .filter(({ members }) => members.length > 0)
  return page(title, 'the types and their comments', [
    introduction,
    groups
      .map(
        ({ heading, members }) => `- **${heading}:** ${members.map(({ name }) => linkTo(name)).join(', ')}`,
      )
      .join('\n'),
    ...groups.flatMap(({ members }) => members.flatMap(one => declarationBlocks(one, one.entry, names))),
  ])
}

function declarationBlocks(declaration: Declaration, entry: string, names: readonly string[]): string[] {
  const { name, kind, comment, source, aliases } = declaration
  const others = names.filter(other => other !== name)
  const also = aliases.length === 0 ? '' : `, also as ${aliases.map(code).join(', ')}`
  const top = [`## ${name}`, prose(comment), kind === 'function' ? `Exported by ${code(entry)}${also}.` : '']
  const body = membersOf(declaration)
  // A table has no place for the comments inside the type of a field.
  if (body === null || body.members.some(member => !METHOD.test(member.source) && !isPlainProperty(member)))
    return [...top, ...signatureBlocks(kind === 'function' ? signatureOf(source) : source, others)]

  const methods = body.members.filter(member => METHOD.test(member.source))
  const rows = body.members
    .filter(member => !methods.includes(member))
    .map(member => propertyRow(member, others))
  return [
    ...top,
    ...signatureBlocks(`${body.head} { … }`, others),
    table(['field', 'type', 'description'], rows),
    ...methods.flatMap(method => [
      `### ${name}.${METHOD.exec(method.source)![1]}`,
      prose(method.comment),
      ...signatureBlocks(method.source, others),
    ]),
  ]
}

function isPlainProperty({ source }: Commented): boolean {
  return PROPERTY.test(source) && !source.includes('/**')
}

function propertyRow({ comment, source }: Commented, names: readonly string[]): string[] {
  const [, name, optional, written] = PROPERTY.exec(source)!
  const type = written!
    .replaceAll(/readonly (?=\w+\??:)/g, '')
    .replaceAll(/(?<=[^\s{(,])\n\s*(?=\w+\??:)/g, '; ')
    .replaceAll(/\s+/g, ' ')
    .replace(/^\| /, '')
  const shown = optional === undefined ? type : type.replace(/ \| undefined$/, '')
  const [used] = namesUsedIn(shown, names)
  const cell = used === undefined ? code(shown) : linkTo(used, code(shown))
  return [code(name!), optional === undefined ? cell : `${cell}, optional`, text(comment)]
}

function signatureBlocks(source: string, names: readonly string[]): string[] {
  const links = namesUsedIn(source, names).map(name => linkTo(name))
  return [codeBlock('ts', source), links.length === 0 ? '' : `See ${links.join(', ')}.`]
}

function namesUsedIn(source: string, names: readonly string[]): string[] {
  const words = source.replaceAll(/\/\*[\s\S]*?\*\/|'.*?'/g, '').match(/\b[A-Z]\w*/g)
  return [...new Set(words)].filter(word => names.includes(word))
}

/** Escapes a comment, except for its examples. */
function prose(comment: string): string {
  return comment
    .split(/(```[\s\S]*?```)/)
    .map((part, i) => (i % 2 === 0 ? text(part) : part))
    .join('')
}
