import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { LISTED_APIS } from '../../../src/storage-node/kafka-api/kafka-api.ts'
import { root } from '../../harness/program.ts'
import { CASES } from '../cases/all.ts'
import { compare, differencesText, type Verdict } from '../compare.ts'
import { KNOWN_DIFFERENCES } from '../differences.ts'
import { keptAnswers } from '../kept-answers.ts'
import { playOn } from '../play.ts'
import { startDmq } from '../systems.ts'

describe('what Apache Kafka has answered to the written cases', () => {
  const kafka = keptAnswers()
  let verdict: Verdict
  before(async () => {
    verdict = compare(kafka, await playOn(startDmq, CASES))
  })

  test('DMQ answers the same, but for the known differences', () => {
    assert.equal(differencesText(verdict.unknown), '')
  })

  test('each known difference is still there', () => {
    assert.deepEqual(
      KNOWN_DIFFERENCES.filter(one => !one.needsRights && !verdict.met.has(one)).map(({ what }) => what),
      [],
    )
  })

  test('is kept for these cases, and no others', () => {
    assert.deepEqual(Object.keys(kafka).sort(), CASES.map(({ name }) => name).sort())
  })

  test('covers each API that DMQ serves, in its newest version', () => {
    const steps = Object.values(kafka)
      .flat()
      .map(({ name }) => name)
    const missing = LISTED_APIS.map(({ name, versions }) => `${name} ${versions.max}:`).filter(
      start => !steps.some(step => step.startsWith(start)),
    )
    assert.deepEqual(missing, [])
  })
})

test('the page on compatibility has every difference that the referee lets pass', () => {
  const page = readFileSync(join(root, 'docs/reference/kafka-compatibility.md'), 'utf8')
  const rows = [...page.matchAll(/\| DMQ \| why \|\n\|---\|---\|\n((?:\|.*\n)+)/g)].flatMap(([, table]) =>
    table!.trimEnd().split('\n'),
  )
  assert.deepEqual(rows.sort(), KNOWN_DIFFERENCES.map(({ what, why }) => `| ${what} | ${why} |`).sort())
})
