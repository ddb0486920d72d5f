// npm run laws: seeds in which an operator acts while workers run, judged by the laws of a queue.

import { parseArgs } from 'node:util'
import { breachText, LAWS } from './judge/judge.ts'
import { KNOWN } from './known.ts'
import { planOf, play, reportFailure, shrunk } from './seed.ts'
import { Tally } from './tally.ts'

const HELP = `npm run laws -- [--seed N] [--seeds N | --minutes N]

  --seed N       the first seed (default: 1)
  --seeds N      how many (default: 1)
  --minutes N    as many as fit into this time
  --steps 1,4,7  only these steps of the seed
  --shrink       look for fewer steps that break the same law, for up to two minutes
  --go-on        do not end at the first seed that breaks a law
  --patience N   for how many seconds a breach must stay (default: 20)
  --known        print the first breach of each known fault`

const SHRINK_MS = 120_000
const text = { type: 'string' } as const
const flag = { type: 'boolean' } as const
const { values } = parseArgs({
  options: {
    seed: text,
    seeds: text,
    minutes: text,
    steps: text,
    patience: text,
    shrink: flag,
    'go-on': flag,
    known: flag,
    help: flag,
  },
})
if (values.help) {
  console.log(HELP)
  process.exit(0)
}

function numberOf(name: 'seed' | 'seeds' | 'minutes' | 'patience', usual: number): number {
  const number = Number(values[name] ?? usual)
  if (number > 0) return number
  console.error(`--${name} is ${values[name]}; expected a number above 0\n\n${HELP}`)
  process.exit(2)
}

const first = numberOf('seed', 1)
const count = numberOf('seeds', values.minutes === undefined ? 1 : Number.POSITIVE_INFINITY)
const end = performance.now() + 60_000 * numberOf('minutes', Number.POSITIVE_INFINITY)
const patienceMs = 1_000 * numberOf('patience', 20)
const only = values.steps?.split(',').map(Number)
const tally = new Tally()

for (let seed = first; seed < first + count && performance.now() < end; seed++) {
  const began = performance.now()
  const whole = planOf(seed)
  const plan = { ...whole, steps: whole.steps.filter(({ index }) => only?.includes(index) ?? true) }
  const ruling = await play(plan, patienceMs).catch(error =>
    console.log(`seed ${seed} could not be played:`, error),
  )
  if (ruling === undefined) {
    process.exitCode = 1
    if (values['go-on']) continue
    break
  }
  console.error(
    `seed ${seed}: ${ruling.facts.events.length} events in ${((performance.now() - began) / 1_000).toFixed(1)} s`,
  )
  for (const name of tally.add(ruling))
    if (values.known)
      console.log(`seed ${seed} has ${name}: ${breachText(ruling.excused.get(name)!, ruling.facts)}\n`)
  if (ruling.open.length === 0) continue
  const smaller = values.shrink ? await shrunk(plan, ruling.open[0]!.clause, patienceMs, SHRINK_MS) : null
  console.log(`${reportFailure(...(smaller ?? [plan, ruling]))}\n`)
  process.exitCode = 1
  if (!values['go-on']) break
}

console.log(tally.text(LAWS, KNOWN))
// One seed has only some features.
if (values.minutes !== undefined && tally.blindClauses.length > 0) {
  console.log(`these clauses had nothing to judge: ${tally.blindClauses.join(', ')}`)
  process.exitCode = 1
}
