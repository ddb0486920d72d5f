import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { test } from 'node:test'
import { projectFiles } from '../harness/files.ts'

const root = join(import.meta.dirname, '..', '..')
const pages = projectFiles(['*.md', 'docs/**/*.md'])
const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const withoutCode = (page: string): string => read(page).replaceAll(/```.*?```/gs, '')

/** Returns the anchors of a page's headings, as GitHub makes them. */
function anchorsOf(page: string): string[] {
  const headings = withoutCode(page).match(/(?<=^#+ ).*/gm) ?? []
  return headings.map(text =>
    text
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  )
}

function linksOf(page: string): { path: string; anchor: string | undefined }[] {
  return Array.from(
    withoutCode(page).matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]*))?\)/g),
    ([, path, anchor]) => ({
      path: path === '' ? page : posix.join(dirname(page), path!),
      anchor,
    }),
  )
}

test('every link leads to a file, and to a heading of it', () => {
  const broken = [...pages, ...projectFiles('examples/*/README.md')].flatMap(page =>
    linksOf(page)
      .filter(
        ({ path, anchor }) =>
          !existsSync(join(root, path)) || (anchor !== undefined && !anchorsOf(path).includes(anchor)),
      )
      .map(({ path, anchor = '' }) => `${page}: ${path}#${anchor}`),
  )
  assert.deepEqual(broken, [])
})

test('every page can be reached from the README', () => {
  const reached = new Set(['README.md'])
  for (const page of reached)
    for (const { path } of page.endsWith('.md') ? linksOf(page) : []) reached.add(path)
  assert.deepEqual(
    pages.filter(page => !reached.has(page) && !reached.has(dirname(page))),
    [],
  )
})

test('the index links every page for users and operators', () => {
  const linked = linksOf('docs/README.md').map(({ path }) => path)
  const manual = projectFiles(['docs/*.md', 'docs/{using,operating,reference}/*.md'])
  assert.deepEqual(
    manual.filter(page => page !== 'docs/README.md' && !linked.includes(page)),
    [],
  )
})

/** The pages that the messages and packages of the last release name. One that moves leaves a page with a link behind. */
const NAMED_BY_RELEASES = [
  'internals/sync',
  'operating/containers',
  'operating/metadata-recovery',
  'operating/securing',
  'operating/sizing',
  'operating/stolen',
  'operating/troubleshooting',
  'reference/errors',
  'reference/kafka-compatibility',
  'reference/limits',
  'reference/metrics',
  'reference/options',
  'using/from-bullmq',
  'using/queues',
]

test('every page that the last release names still exists', () => {
  assert.deepEqual(
    NAMED_BY_RELEASES.filter(page => !existsSync(join(root, 'docs', `${page}.md`))),
    [],
  )
})

test('every source file that a page names exists', () => {
  const files = projectFiles('{src,packages/*/src,test,bench,scripts}/**/*.ts').map(file => `/${file}`)
  const missing = pages.flatMap(page =>
    (withoutCode(page).match(/(?<=`)[\w./-]+\w\.ts(?=`)/g) ?? [])
      .filter(name => !files.some(file => file.endsWith(`/${name}`)))
      .map(name => `${page}: ${name}`),
  )
  assert.deepEqual(missing, [])
})

test('every page that a message or a comment names exists, with the heading', () => {
  const files = projectFiles(['{src,packages/*/src,test,bench,scripts}/**/*.ts', 'docs/*.yml'])
  for (const file of files)
    for (const [, before, page, after] of read(file).matchAll(
      /(?:"([^"]+)" in )?(docs\/[\w/-]+\.md)(?:, "([^"]+)")?/g,
    )) {
      assert.ok(existsSync(join(root, page!)), `${file} names ${page}`)
      const heading = before ?? after
      if (heading !== undefined)
        assert.ok(read(page!).includes(`# ${heading}\n`), `${file} names "${heading}"`)
    }
})
