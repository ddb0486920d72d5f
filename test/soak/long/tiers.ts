import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SEAWEEDFS, unlessInstalled } from '../../harness/installed.ts'
import { FAULTS } from '../faults.ts'
import { records } from '../records.ts'

test(
  'a tiered topic keeps its records through losses of power and of disks, and outages of its bucket',
  unlessInstalled(SEAWEEDFS),
  async t => {
    const tell = (line: string): void => t.diagnostic(line)
    const options = {
      faultsMax: FAULTS.length,
      seed: Number(process.env.SEED ?? 1),
      clients: 3,
      losesPower: true,
      hasTiers: true,
      tell,
    }
    assert.deepEqual((await records(options)).violations, [])
  },
)
