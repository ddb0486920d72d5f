// npm run referee: sends the same requests to Apache Kafka and to DMQ, and compares the answers. See docs/internals/referee.md.
import { parseArgs } from 'node:util'
import { counted } from 'dmq-wire/base/counted'
import { CASES, CASES_WITH_RIGHTS } from './cases/all.ts'
import { compare, differencesText } from './compare.ts'
import { keepAnswers, keptAnswers } from './kept-answers.ts'
import { type Case, playOn, warmUp } from './play.ts'
import type { SequenceKind } from './random/sequence.ts'
import { type Counterexample, SEQUENCE_KINDS, trySequences } from './random/try-sequences.ts'
import { startApacheKafka, startDmq } from './systems.ts'

const USAGE = `npm run referee -- [options]
  --only TEXT     only the cases and kinds of sequences whose names have this text
  --record        keep Kafka's answers to the written cases, for npm test
  --kept          compare with the kept answers, and start no Kafka
  --rights        only the written cases with and without each right
  --show          print the kept answers
  --sequences N   so many random sequences of each kind (default: 25; with --only or --kept: 0)
  --seed N        of the random sequences (default: 1)`

const [FLAG, TEXT] = [{ type: 'boolean' }, { type: 'string' }] as const
const { values } = parseArgs({
  options: {
    only: TEXT,
    record: FLAG,
    kept: FLAG,
    rights: FLAG,
    show: FLAG,
    sequences: TEXT,
    seed: TEXT,
    help: FLAG,
  },
})
const { only = '', kept = false, rights = false, seed = '1' } = values
const { sequences = only !== '' || kept || rights ? '0' : '25' } = values
const chosen = (cases: readonly Case[]): Case[] => cases.filter(({ name }) => name.includes(only))

if (values.help) console.log(USAGE)
else if (values.show)
  for (const { name } of chosen(CASES))
    console.dir({ [name]: keptAnswers()[name] }, { depth: null, maxArrayLength: null })
else {
  const areEqual = [
    rights || (await tryWritten(chosen(CASES), false)),
    kept || values.record || (await tryWritten(chosen(CASES_WITH_RIGHTS), true)),
    await tryRandom(),
  ]
  process.exitCode = areEqual.every(Boolean) ? 0 : 1
}

async function tryWritten(cases: readonly Case[], hasRights: boolean): Promise<boolean> {
  if (cases.length === 0) return true
  const kafka = kept ? keptAnswers() : await playOn(startApacheKafka, cases, hasRights)
  if (values.record) keepAnswers({ ...(only === '' ? {} : keptAnswers()), ...kafka })
  const dmq = await playOn(startDmq, cases, hasRights)
  // Kafka acts on some changes after it has answered, so it gets a second try. DMQ gets none.
  const differing = new Set(compare(kafka, dmq, hasRights).unknown.map(({ caseName }) => caseName))
  const again = kept || values.record ? [] : cases.filter(({ name }) => differing.has(name))
  const { unknown, met } = compare(
    { ...kafka, ...(await playOn(startApacheKafka, again, hasRights)) },
    dmq,
    hasRights,
  )
  if (unknown.length > 0) console.log(differencesText(unknown))
  const requests = Object.values(dmq).flat().length
  console.log(
    `${counted(cases.length, 'written case')}${hasRights ? ', with and without each right,' : ''} with ${counted(requests, 'answer')}: ${counted(unknown.length, 'field')} differ, beside ${counted(met.size, 'known difference')}`,
  )
  return unknown.length === 0
}

async function tryRandom(): Promise<boolean> {
  const kinds = SEQUENCE_KINDS.filter(({ name }) => name.includes(only))
  if (kinds.length === 0 || Number(sequences) === 0) return true
  await using kafka = await startApacheKafka(1)
  await using dmq = await startDmq(1)
  await Promise.all([kafka, dmq].map(warmUp))
  const runs = { seed: Number(seed), numRuns: Number(sequences) }
  const found: boolean[] = []
  for (const kind of kinds) found.push(report(kind, await trySequences(kind, { kafka, dmq }, runs)))
  return found.every(Boolean)
}

function report({ name }: SequenceKind, found: Counterexample | null): boolean {
  if (found === null)
    console.log(`${name}: ${counted(Number(sequences), 'sequence')} of seed ${seed} answered alike`)
  else
    console.log(
      `${name}, seed ${seed}: ${JSON.stringify(found.moves)}\n${differencesText(found.differences)}`,
    )
  return found === null
}
