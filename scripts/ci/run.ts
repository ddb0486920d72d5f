// What `.ci/run` does. Its comment has the arguments.

import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { table } from '../../src/clients/cli/table.ts'
import { nightlyJobs } from './nightly-jobs.ts'
import { PARTS, type Part, partNamed, suiteOf } from './parts.ts'
import { changedFiles, shareOf, touchedBy } from './share.ts'

const args = process.argv.slice(2)
const isAll = args[0] === 'all'

if (args[0] === 'list')
  console.log(
    table(
      ['PART', 'STAGE', 'WHAT'],
      PARTS.map(one => [
        one.name,
        one.stage,
        `${one.about}${one.runner ? `; needs ${one.runner.needs}` : ''}`,
      ]),
    ),
  )
else if (args[0] === 'second-stage')
  console.log(JSON.stringify(nightlyJobs(process.env, note => console.error(`::warning::${note}`))))
else process.exitCode = runParts(chosen()) ? 0 : 1

function chosen(): readonly Part[] {
  if (isAll) return PARTS
  const gate = PARTS.filter(({ stage }) => stage === 'gate').map(({ name }) => name)
  return (args.length > 0 ? args : [...gate, 'share']).flatMap(name => {
    if (name === 'touched') return touchedBy(changedFiles())
    return name === 'share' ? share() : partNamed(name)
  })
}

/** It is a part of the gate, so its seeds are the fixed ones. */
function share(): Part[] {
  const changed = changedFiles()
  const touched = touchedBy(changed).map(({ name }) => name)
  if (touched.length > 0)
    console.log(`This change concerns ${touched.join(', ')}. To run those whole: .ci/run touched`)
  const part = shareOf(changed)
  return part === null ? [] : [{ ...part, name: `share: ${part.name}`, stage: 'gate' }]
}

function runParts(parts: readonly Part[]): boolean {
  const seed = process.env.SEED ?? `${randomInt(1, 2 ** 30)}`
  const rows: string[][] = []
  let havePassed = true
  for (const { name, stage, install = 'true', command = suiteOf(name) } of parts) {
    const isFresh = stage !== 'gate'
    console.log(`== ${name}${isFresh ? `, with SEED=${seed}` : ''}`)
    const began = performance.now()
    const env = { ...process.env, ...(isFresh && { SEED: seed }) }
    const { status } = spawnSync('bash', ['-euc', `${install} || exit; ${command}`], {
      stdio: 'inherit',
      env,
    })
    rows.push([
      name,
      status === 0 ? 'passed' : 'FAILED',
      `${Math.round((performance.now() - began) / 1_000)}`,
    ])
    havePassed &&= status === 0
    if (!havePassed && !isAll) break
  }
  console.log(`\n${table(['PART', 'RESULT', 'SECONDS'], rows)}`)
  return havePassed
}
