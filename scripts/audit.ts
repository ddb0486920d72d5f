// Lists known vulnerabilities in the packages that are installed with DMQ or bundled into it, as the npm registry knows them.
// It fails if the registry does not tell: a release must not pass for audited when nobody has looked.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { bundleProgram } from './bundle.ts'
import { bundledPackages } from './bundled-packages.ts'
import { type AuditReport, shippedVulnerabilities } from './vulnerabilities.ts'

const { stdout } = spawnSync('npm', ['audit', '--json', '--include=dev'], {
  encoding: 'utf8',
  maxBuffer: 2 ** 26,
})
const report: AuditReport = JSON.parse(stdout || '{}')
if (report.vulnerabilities === undefined) {
  console.error(
    `audit: the registry has not answered (${report.message ?? 'no response'}). Run this with a registry that supports npm audit`,
  )
  process.exitCode = 1
} else {
  const lock = JSON.parse(readFileSync('package-lock.json', 'utf8')) as {
    packages: Record<string, { dev?: boolean }>
  }
  const installed = Object.keys(lock.packages).filter(folder => lock.packages[folder]!.dev !== true)
  const shipped = [...installed, ...bundledPackages(await bundleProgram({ write: false }))]
  const found = shippedVulnerabilities(report, shipped)
  console.log(`audit: ${found.length} of ${shipped.length} shipped packages have known vulnerabilities`)
  for (const { name, severity } of found) console.log(`  ${name}: ${severity}`)
  if (found.some(({ severity }) => severity === 'high' || severity === 'critical')) process.exitCode = 1
}
