import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Sample } from './exposition-format.ts'
import type { Program } from './installed.ts'

const UNPACKED = resolve('.dmq/clients/prometheus/usr/bin/promtool')
const PATH = existsSync(UNPACKED) ? UNPACKED : 'promtool'
export const PROMTOOL: Program = {
  name: 'promtool',
  isInstalled: () => spawnSync(PATH, ['--version']).status === 0,
}

function labelsText(labels: Sample['labels']): string {
  return `{${Object.entries(labels).map(([name, value]) => `${name}=${JSON.stringify(value)}`)}}`
}

/** Has Prometheus run our rules over these scrapes. Of the alerts with this label, exactly the `expected` must have fired at some time. */
export function assertAlerts<Label extends 'queue' | 'group'>(
  label: Label,
  scrapes: readonly (readonly Sample[])[],
  stepMinutes: number,
  expected: readonly Readonly<Record<'alertname' | Label, string>>[],
): void {
  const series = new Map<string, (number | '_')[]>()
  for (const [i, samples] of scrapes.entries())
    for (const { name, labels, value } of samples) {
      const key = `${name}${labelsText(labels)}`
      if (!series.has(key))
        series.set(
          key,
          scrapes.map(() => '_'),
        )
      series.get(key)![i] = value
    }
  const end = `${stepMinutes * (scrapes.length - 1)}m`
  const test = {
    interval: `${stepMinutes}m`,
    input_series: Array.from(series, ([key, values]) => ({ series: key, values: values.join(' ') })),
    promql_expr_test: [
      {
        expr: `max by (alertname, ${label}) (max_over_time(ALERTS{alertstate="firing", ${label}!=""}[${end}]))`,
        eval_time: end,
        exp_samples: expected.map(labels => ({ labels: labelsText(labels), value: 1 })),
      },
    ],
  }
  const folder = mkdtempSync(join(tmpdir(), 'dmq-alerts-'))
  const file = join(folder, 'test.yml')
  writeFileSync(file, JSON.stringify({ rule_files: [resolve('docs/alerts.yml')], tests: [test] }))
  const { status, stdout, stderr } = spawnSync(PATH, ['test', 'rules', file], { encoding: 'utf8' })
  rmSync(folder, { recursive: true })
  assert.equal(status, 0, `${stdout}${stderr}`)
}
