import type { NodeKind, NodeName } from 'dmq-wire/security/caller'
import { RE2JS } from 're2js'
import { userNameFault } from './user.ts'

/** The names in a certificate, as Node's `X509Certificate` writes them. */
export type CertificateNames = { readonly subject: string; readonly altNames: string }

/** Returns the name of the user that a certificate stands for; null: it stands for none. */
export type PrincipalMapper = (names: CertificateNames) => string | null

/** Node puts a name in quotes if it has a comma, so that none can pass for two. */
const ALT_NAME = /(?:^|, )([^:,"]+):("(?:[^"\\]|\\.)*"|[^,"]*)/gy
const NODE_FORMS: Readonly<Record<string, RegExp>> = {
  URI: /^dmq:\/\/(metadata|storage)\/(0|[1-9]\d{0,9})$/,
  // For a PKI that issues no URIs.
  DNS: /^(metadata|storage)-(0|[1-9]\d{0,9})\.dmq\.internal$/,
}

export function nodeUri({ kind, id }: NodeName): string {
  return `dmq://${kind}/${id}`
}

/** Returns the alternative names that need no quotes. Hosts, addresses and the names of nodes are among them. */
export function parseAltNames(altNames: string): { readonly type: string; readonly value: string }[] {
  return Array.from(altNames.matchAll(ALT_NAME), ([, type, value]) => ({
    type: type!,
    value: value!,
  })).filter(({ value }) => !value.startsWith('"'))
}

/** Returns the nodes that a certificate names. That of a machine names two. */
export function nodesIn({ altNames }: Pick<CertificateNames, 'altNames'>): NodeName[] {
  return parseAltNames(altNames).flatMap(({ type, value }) => {
    const [, kind, id] = (Object.hasOwn(NODE_FORMS, type) && NODE_FORMS[type]!.exec(value)) || []
    return kind === undefined ? [] : { kind: kind as NodeKind, id: Number(id) }
  })
}

/** `id` left out: any node of that kind. */
export function namesNode(names: Pick<CertificateNames, 'altNames'>, kind: NodeKind, id?: number): boolean {
  return nodesIn(names).some(node => node.kind === kind && (id ?? node.id) === node.id)
}

/** Null: the subject has no common name, or several. */
export function parseCommonName(subject: string): string | null {
  const parts = subject.split('\n').flatMap(line => line.split(' + '))
  const [name, other] = parts.filter(part => part.startsWith('CN='))
  // Control characters are written as two hex digits.
  if (name === undefined || other !== undefined || /^(?:[^\\]|\\[^\dA-F])*\\[\dA-F]/.test(name)) return null
  return name.slice('CN='.length).replace(/\\(.)/gs, '$1')
}

/** Returns the subject as RFC 2253 and Kafka write it: `CN=billing,OU=shop`. */
function distinguishedName(subject: string): string {
  return subject.replaceAll(' + ', '+').split('\n').reverse().join()
}

const RULE = /\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))\s*(?:,|$)/gy

/** Reads Kafka's `ssl.principal.mapping.rules`. Null: the common name is the user. Throws if the text is no list of rules. */
export function principalMapper(rules: string | null): PrincipalMapper {
  const mapped = rules === null ? parseCommonName : byRules(rules)
  return names => {
    // Whoever takes over a node must not get the rights of a user that has the name of its machine.
    const name = nodesIn(names).length > 0 ? null : mapped(names.subject)
    return name === null || userNameFault(name) !== null ? null : name
  }
}

function byRules(text: string): (subject: string) => string | null {
  const found = [...text.matchAll(RULE)]
  if (found.map(([all]) => all).join('') !== text)
    throw new Error(
      `expected RULE:pattern/replacement/ or DEFAULT, with commas between them, got ${JSON.stringify(text)}`,
    )
  const rules = found.map(([, isDefault, pattern, replacement, letters]) =>
    isDefault === undefined ? { pattern: RE2JS.compile(pattern!), replacement: replacement!, letters } : null,
  )

  return subject => {
    const name = distinguishedName(subject)
    for (const rule of rules) {
      if (rule === null) return name
      const match = rule.pattern.matcher(name)
      if (!match.matches()) continue
      const user = rule.replacement.replace(
        /\\(.)|\$(\d)/g,
        (all, escaped?: string, group?: string) =>
          escaped ?? (Number(group) > match.groupCount() ? all : (match.group(Number(group)) ?? '')),
      )
      return rule.letters === 'L' ? user.toLowerCase() : rule.letters === 'U' ? user.toUpperCase() : user
    }
    return null
  }
}
