import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { test } from 'node:test'
import { TESTS_BY_OTHER_NAMES } from '../scripts/ci/kinds.ts'
import { projectFiles } from './harness/files.ts'

const root = dirname(import.meta.dirname)
const files = projectFiles('{src,packages/*/src}/**/*.{ts,tsx}')
const WIRE = 'packages/dmq-wire/src/'

const architecture = readFileSync(join(root, 'ARCHITECTURE.md'), 'utf8')

/** By module, as `storage-node/broker`: the modules of its own group that it may import. ARCHITECTURE.md has a table for each group. */
const MAY_IMPORT = new Map<string, readonly string[]>()
/** Modules of pure values: no clock, no randomness, nothing asynchronous, no modules of Node. */
const PURE: string[] = []
const GROUPS = ['shared', 'metadata-node', 'storage-node', 'clients']
/** A module that has modules of its own. */
const JOBS = 'storage-node/jobs'
const OF_ALL_JOBS = ['../broker', '../delivery', '../attempts']
for (const group of [...GROUPS, JOBS]) {
  const table = architecture.split(`\n## ${group}\n`)[1]!.split('\n## ')[0]!
  for (const [, name, what, imports] of table.matchAll(/^\| `([\w/-]+)\/` \| (.*) \| (.*) \|$/gm)) {
    const isPure = what!.endsWith('Pure')
    const named = [
      ...(imports === 'nothing' ? [] : imports!.split(', ')),
      ...(group === JOBS && !isPure ? OF_ALL_JOBS : []),
    ]
    MAY_IMPORT.set(
      `${group}/${name}`,
      named.map(one => posix.join(group, one)),
    )
    if (isPure) PURE.push(`${group}/${name}`)
  }
}

function mayImport(module: string, other: string): boolean {
  if (other === module) return true
  if (!GROUPS.includes(module.split('/')[0]!)) return module !== 'server' || other !== 'testing'
  if (other.startsWith('shared/') && !module.startsWith('shared/'))
    return !PURE.includes(module) || /\/(base|metadata)$/.test(other)
  return MAY_IMPORT.get(module)?.includes(other) === true
}

/** Harmless modules: checksums, encodings and path names do no input or output. */
const NODE_EVERYWHERE = ['node:zlib', 'node:path', 'node:util', 'node:buffer']
/** Only clients call it, and it takes no random numbers. */
const HASHES_KEYS = `${WIRE}rest/key-in-request.ts`

/** The longest first, since a module may lie within another. */
const MODULES = [...MAY_IMPORT.keys()].sort((a, b) => b.length - a.length)

function moduleOf(file: string): string {
  const [top, first, second, third] = file.split('/')
  // Each folder of the wire is the libraries' part of a module of `shared/`.
  if (file.startsWith(WIRE)) return `shared/${/^(rest|kafka)$/.test(third!) ? 'protocol' : third}`
  if (top === 'packages') return first!
  if (!GROUPS.includes(first!)) return first!
  return MODULES.find(module => file.startsWith(`src/${module}/`)) ?? `${first}/${second}`
}

/** Returns the imports of a file. `valuesOnly` leaves out types, which do not exist at run time. */
function importsOf(file: string, valuesOnly = false): string[] {
  const source = readFileSync(join(root, file), 'utf8')
  const text = valuesOnly ? source.replaceAll(/^import type [^;]*?from '[^']+'/gms, '') : source
  return [...text.matchAll(/^(?:import|export)\b[^'"]*?from '([^']+)'|^import '([^']+)'/gms)].map(
    match => match[1] ?? match[2]!,
  )
}

/** Returns the files of this project that a file imports. */
function filesImportedBy(file: string): string[] {
  return importsOf(file).flatMap(name => {
    if (name.startsWith('dmq-wire/')) return `${WIRE}${name.slice('dmq-wire/'.length)}.ts`
    return name.startsWith('.') ? posix.join(dirname(file), name) : []
  })
}

test('a package imports nothing of the server, and the wire has only what a library reaches', () => {
  const libraries = files.filter(file => file.startsWith('packages/') && !file.startsWith(WIRE))
  const reached = new Set(libraries)
  for (const file of reached)
    for (const imported of filesImportedBy(file)) {
      const isOwn = imported.split('/')[1] === file.split('/')[1] || imported.startsWith(WIRE)
      const isOfQueue =
        moduleOf(file) === 'dmq-bullmq' && /dmq-queue\/src\/(index|internal)\.ts$/.test(imported)
      assert.ok(isOwn || isOfQueue, `${file} may not import ${imported}`)
      reached.add(imported)
    }
  assert.deepEqual(
    files.filter(file => file.startsWith(WIRE) && !reached.has(file)),
    [],
  )
})

test('every module imports only the modules below it', () => {
  const modules = new Set(files.map(moduleOf).filter(module => module.includes('/')))
  assert.deepEqual([...modules].sort(), [...MAY_IMPORT.keys()].sort())
  assert.equal(PURE.length, 8)
  for (const file of files)
    for (const imported of filesImportedBy(file))
      assert.ok(mayImport(moduleOf(file), moduleOf(imported)), `${file} may not import ${imported}`)
})

test('no module may import itself by way of others', () => {
  const visit = (module: string, path: readonly string[]): void => {
    assert.ok(!path.includes(module), `ARCHITECTURE.md has a cycle: ${[...path, module].join(' > ')}`)
    if (done.has(module)) return
    for (const other of MAY_IMPORT.get(module) ?? assert.fail(`ARCHITECTURE.md has no row for ${module}`))
      visit(other, [...path, module])
    done.add(module)
  }
  const done = new Set<string>()
  for (const module of MODULES) visit(module, [])
})

/** The tools in `test/`, each with the other tools that may import it. */
const TOOLS: Readonly<Record<string, readonly string[]>> = {
  soak: [],
  referee: [],
  simulator: [],
  // The simulator's judge uses the laws too.
  laws: ['simulator'],
}

test('tests, benchmarks, soak, referee and simulator import the harness and not each other', () => {
  const ownerOf = (file: string): string => {
    const [top, folder] = file.split('/') as [string, string]
    return top === 'test' && (folder === 'harness' || folder in TOOLS) ? folder : top
  }
  for (const file of projectFiles('{test,bench}/**/*.ts')) {
    // Also finds modules that are loaded later, or by another process.
    const paths = readFileSync(join(root, file), 'utf8').matchAll(
      /(?:from |import |import\(|resolve\()'(\.[^']+)'/g,
    )
    for (const [, path] of paths) {
      const imported = posix.join(dirname(file), path!)
      const owner = ownerOf(imported)
      if (!['test', 'bench', ...Object.keys(TOOLS)].includes(owner) || owner === ownerOf(file)) continue
      assert.ok(
        TOOLS[owner]?.includes(ownerOf(file)),
        `${file} may not import ${imported}; what both need belongs in test/harness/`,
      )
    }
  }
})

test('the value machines are pure', () => {
  const forbidden =
    /\b(Date\.now|new Date|Math\.random|setTimeout|setImmediate|setInterval|Promise|async |await |console\.|process\.|Buffer\b)/
  for (const file of files.filter(name => PURE.includes(moduleOf(name)))) {
    const foreign = importsOf(file).filter(name => !/^(\.|dmq-wire\/)/.test(name))
    assert.deepEqual(foreign, [], `${file} imports ${foreign}`)
    const code = readFileSync(join(root, file), 'utf8').replaceAll(/\/\*[\s\S]*?\*\/|\/\/.*/g, '')
    assert.doesNotMatch(code, forbidden, file)
  }
})

test('files, sockets and clocks are reached through io alone', () => {
  const world = /^node:(?!zlib|path|util)/
  // The log in a database has its driver in the same folder. Only nodes with such a log load it.
  const mayTouchTheWorld =
    /^(src\/(shared\/io|server|testing|clients\/(cli|console)|metadata-node\/raft-log\/sql)|packages\/dmq-(queue|bullmq|wire\/src\/io))\//
  for (const file of files.filter(name => !mayTouchTheWorld.test(name))) {
    const isAllowed = (name: string) =>
      NODE_EVERYWHERE.includes(name) ||
      (name === 'node:crypto' && (moduleOf(file) === 'shared/security' || file === HASHES_KEYS))
    const touched = importsOf(file, true).filter(name => world.test(name) && !isAllowed(name))
    assert.deepEqual(touched, [], `${file} imports ${touched}`)
    const code = readFileSync(join(root, file), 'utf8')
    assert.doesNotMatch(
      code,
      /\b(setTimeout|setInterval|setImmediate|Date\.now|performance\.now|Math\.random)\b/,
      file,
    )
  }
})

test('every file and folder of src/ that a page names is there', () => {
  for (const page of projectFiles(['*.md', 'docs/**/*.md'])) {
    const text = readFileSync(join(root, page), 'utf8')
    for (const [path] of text.matchAll(/\b(?:(?:examples|packages)\/[\w-]+\/)?src\/[\w./-]*\w(?![\w./*-])/g))
      assert.ok(existsSync(join(root, path)), `${page} names ${path}`)
  }
})

test('names say what things are', () => {
  for (const file of files) {
    assert.match(file, /^[a-z0-9/-]+\.tsx?$/, `${file} is not in kebab case`)
    assert.doesNotMatch(file, /(utils?|helpers?|common|manager|impl)\b/, file)
  }
})

test('a module that test files share has no hooks or tests of its own: in a shared process, only one file would get them', () => {
  const modules = projectFiles('test/**/*.ts', ['**/*.test.ts', ...TESTS_BY_OTHER_NAMES])
  assert.ok(modules.includes('test/harness/cluster.ts'))
  for (const file of modules)
    assert.doesNotMatch(readFileSync(join(root, file), 'utf8'), /^(before|after|describe|test)\w*\(/m, file)
})

test('variables are declared one by one, not as a tuple', () => {
  // Taking a list apart, as in `const [a, b] = [x, y].map(f)`, is something else.
  const tuple =
    /^( *).*\b(const|let) \[.*,.*\](: .*)? = \[(.*\]( as const)?(;|$)|\n(\1 .*\n)*\1\]( as const)?$)/m
  assert.deepEqual(
    files.filter(file => tuple.test(readFileSync(join(root, file), 'utf8'))),
    [],
  )
})

test('a command with a name in it is written by commandLine, so that it can be pasted', () => {
  // The ids of nodes are numbers, and need no care.
  const byHand = /(?<!Examples?:.*)\bdmq [a-z-]+( [a-z-]+)?( --[a-z-]+)? \$\{(?!(\w+\.)?(brokerId|id)\})/
  assert.deepEqual(
    files.filter(file => byHand.test(readFileSync(join(root, file), 'utf8'))),
    [],
  )
})

test('every property test has a seed', () => {
  // The referee takes its seed as an option.
  for (const file of projectFiles('test/**/*.ts', ['test/referee/random/*'])) {
    const source = readFileSync(join(root, file), 'utf8')
    if (/\bfc\.(assert|check|sample)\(/.test(source))
      assert.match(source, /^import fc from '.*harness\/fast-check\.ts'/m, file)
  }
})

test('only broker/ reaches past the face of a partition into its replica, its log and its producers', () => {
  for (const file of files.filter(name => moduleOf(name) !== 'storage-node/broker'))
    assert.doesNotMatch(importsOf(file).join(' '), /\/hosted-partition\.ts/, file)
})

test('of the jobs, only their migration knows share groups', () => {
  const knowing = MODULES.filter(
    module => module.startsWith(JOBS) && MAY_IMPORT.get(module)!.some(other => /\/share/.test(other)),
  )
  assert.deepEqual(knowing, [`${JOBS}/migration`])
})

test('only the table knows how the turn of a row is packed', () => {
  const outside = files.filter(file => /^src\/storage-node\/(?!jobs\/rules\/table\/)/.test(file))
  const unpacks = /import \{[^}]*\b(numberOf|MARK_SETS)\b[^}]*\} from '[^']*table\/turn\.ts'/
  assert.deepEqual(
    outside.filter(file => unpacks.test(readFileSync(join(root, file), 'utf8'))),
    [],
  )
})

/** Words that users of Kafka and BullMQ do not search for, each with the one that they do. */
const DIALECT: readonly (readonly [RegExp, string])[] = [
  [/\b(its|their) kin\b/i, 'the related ...'],
  [/\bthose of \d+ ms\b/i, 'as many as the rate allows in ...'],
  [/\basks nobody\b/i, 'sends no request'],
  [/\bmend(s|ed)?\b/i, 'fix, or repair'],
  [/\banew\b/, 'again'],
  [/\bso many\b/, 'maximum number of'],
  [/\bfor good\b/, 'permanently'],
  [/\bnobody leads\b/i, 'has no leader'],
  [/\bfree places?\b/, 'concurrency slot'],
  [/\b(a|its|their|the) letters?\b(?! of the)/i, 'dead letter, or dead-letter queue'],
  [/(?<!there )\bis no (address|voter|member|JSON|host|list|number|offset)\b/i, 'is not a ...'],
  [/(?<!set |[`.])\brights\b(?![`=:])/i, 'permissions, or ACLs'],
  [/\bpartition lacks\b/, 'consumer lag'],
  [/\bhabits?\b/i, 'behaviour'],
  [/\blate originals?\b/i, 'a request that arrives after its retry'],
  [/\bplaces? (is|are) free\b/i, 'concurrency slot'],
  [/\bis promised what\b/i, 'has the same guarantees as'],
]

/** More such words, which the help texts and the reference that is made from them still have. */
const DIALECT_OF_GUIDES: typeof DIALECT = [[/\btaken ids?\b/i, 'reserved ids of unique jobs']]

/** Returns the sentences in the strings and the markup of a source file. */
function sentencesIn(source: string): string[] {
  const code = source.replaceAll(/\/\*[\s\S]*?\*\/|^\s*\/\/.*|\$\{[^{}]*\}/gm, '')
  return (code.match(/'[^'\n]*'|`[^`\n]*`|>[^<>{}=[\]]+</g) ?? []).filter(text => /\w \w+ \w/.test(text))
}

test('what users read has the words of the field', () => {
  const pages = projectFiles(['{README,CHANGELOG}.md', 'docs/*.md', 'docs/{using,operating,reference}/*.md'])
  const found = [...files, ...pages].flatMap(file => {
    const text = readFileSync(join(root, file), 'utf8')
    const isGuide = file.endsWith('.md') && !file.startsWith('docs/reference/')
    const dialect = isGuide ? [...DIALECT, ...DIALECT_OF_GUIDES] : DIALECT
    return (file.endsWith('.md') ? text.split('\n') : sentencesIn(text)).flatMap(sentence =>
      dialect
        .filter(([word]) => word.test(sentence))
        .map(([, better]) => `${file}: say "${better}" in ${sentence}`),
    )
  })
  assert.deepEqual(found, [])
})
