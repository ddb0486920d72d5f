import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { root } from '../harness/program.ts'

export const CHART = join(root, 'deploy', 'helm', 'dmq')
/** The last release, from whose image and chart the tests upgrade. */
export const OLD_RELEASE = '20f4d7e0'
export const REQUIRED = ['image=dmq:test', 'keySecret=dmq-key', 'insecure=true']

/** Returns the path of a program that `.ci/deploy-tools` has installed. */
export function tool(name: string): string {
  return join(root, '.dmq', 'deploy-tools', 'bin', name)
}

/** Argo CD and Flux are built on either. */
export const HELMS = { 3: join(root, '.dmq', 'helm-3', 'bin', 'helm'), 4: tool('helm') } as const
export type HelmVersion = keyof typeof HELMS

export function output(program: string, args: readonly string[], options: object = {}): string {
  return execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe', maxBuffer: 2 ** 28, ...options })
}

/** Returns the chart as release `dmq` in the namespace `prod`. */
export function rendered(
  values: readonly string[] = [],
  more: readonly string[] = [],
  chart = CHART,
): string {
  const set = [...REQUIRED, ...values].flatMap(value => ['--set', value])
  return output(tool('helm'), ['template', 'dmq', chart, '--namespace', 'prod', ...set, ...more])
}

export function objectsIn(yaml: string): any[] {
  return parseAllDocuments(yaml).flatMap(document => document.toJS() ?? [])
}

export function statefulSet(values: readonly string[] = []): any {
  return objectsIn(rendered(values)).find(({ kind }) => kind === 'StatefulSet')
}

export function scratch(): { path: string } & Disposable {
  const path = mkdtempSync(join(tmpdir(), 'dmq-deploy-'))
  spawnSync('chmod', ['755', path])
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) }
}
