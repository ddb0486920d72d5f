// Reads what a module exports. TypeScript has no stable API for that, so this relies on the formatter: a declaration or a member
// begins on a line of its own, and its further lines are indented more or close a bracket.

import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** A statement or a member, with the text of its doc comment. */
export type Commented = { readonly comment: string; readonly source: string }

export type Declaration = Commented & {
  readonly name: string
  readonly kind: 'function' | 'class' | 'interface' | 'type' | 'const'
  /** Further names under which it is exported. */
  readonly aliases: string[]
}

const DECLARES = /^export (?:async )?(function|class|interface|type|const) (\w+)/

/** Returns the exports of a module, also those that it takes from others. Throws at a form of export that it does not know. */
export function exportsOf(file: string): Declaration[] {
  const statements = split(readFileSync(file, 'utf8')).filter(({ source }) => source.startsWith('export '))
  const found: Declaration[] = []
  for (const { comment, source } of statements) {
    const [, kind, name] = DECLARES.exec(source) ?? []
    const from = /^export (?:type )?(?:\*|\{[^}]*\}) from '(.*)'$/.exec(source)?.[1]
    if (name !== undefined)
      found.push({
        name,
        kind: kind as Declaration['kind'],
        comment,
        source: source.replace('export ', ''),
        aliases: [],
      })
    else if (from === undefined)
      for (const [own, alias] of namesIn(source)) named(found, own, file).aliases.push(alias)
    else {
      const theirs = exportsOf(join(dirname(file), from))
      if (!source.includes('{')) found.push(...theirs)
      else
        found.push(...namesIn(source).map(([own, alias]) => ({ ...named(theirs, own, file), name: alias })))
    }
  }
  return found
}

/** Returns the names of an export statement, each as it is declared and as it is exported. */
function namesIn(source: string): (readonly [string, string])[] {
  const list =
    /^export (?:type )?\{([^}]*)\}/.exec(source)?.[1] ??
    source.replace(/^export default (\w+)$/, '$1 as default')
  return list
    .split(',')
    .filter(item => item.trim() !== '')
    .map(item => {
      const [own, alias = own] = item
        .trim()
        .replace(/^type /, '')
        .split(' as ')
      return [own!, alias!]
    })
}

function named(declarations: readonly Declaration[], name: string, file: string): Declaration {
  const found = declarations.find(one => one.name === name)
  if (found === undefined)
    throw new Error(`${file}: cannot find the declaration of "${name}"; export it where it is declared`)
  return found
}

/** Splits the text of a module, or of a body without its indent, into statements or members. */
export function split(source: string): Commented[] {
  const pattern = /^(?:\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\n)?([^\s/)}\]>].*(?:\n+[ )}\]>].*)*)/gm
  return Array.from(source.matchAll(pattern), ([, comment = '', text]) => ({
    comment: comment.replaceAll(/^ \*( |$)/gm, '').trim(),
    source: text!,
  }))
}

/** Returns the public members of a declaration with one body, and the text before that. Null: it has another form, such as a union. */
export function membersOf({ source, kind }: Declaration): { head: string; members: Commented[] } | null {
  const [, head, indent, body] = /^([^{]*)\{\n(?=( +))([\s\S]*)\n *\}$/.exec(source) ?? []
  if (head === undefined || head.includes('|') || kind === 'function' || kind === 'const') return null
  if (body!.split('\n').some(line => line !== '' && !line.startsWith(indent!))) return null
  const members = split(body!.replaceAll(new RegExp(`^${indent}`, 'gm'), ''))
  return {
    head: head.replaceAll(/\s+/g, ' ').trim(),
    members: members
      .filter(member => !/^(#|private |override name\b)/.test(member.source))
      .map(member => (kind === 'class' ? { ...member, source: signatureOf(member.source) } : member)),
  }
}

/** Returns a function or a method without its body. A parameter that is taken apart is named `options`. */
export function signatureOf(source: string): string {
  return source.replace(/^(\S.*) \{\n[\s\S]*/m, '$1').replace(/(?<=[(,]\s*)\{[^{}]*\}(?=: )/, 'options')
}
