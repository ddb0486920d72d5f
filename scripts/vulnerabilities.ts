/** `nodes`: the folders in which the package is installed. */
type Vulnerability = { readonly name: string; readonly severity: string; readonly nodes: readonly string[] }

/** What `npm audit --json` prints. */
export type AuditReport = {
  readonly message?: string
  readonly vulnerabilities?: Readonly<Record<string, Vulnerability>>
}

/** Returns the vulnerabilities of the packages in these folders. Those of tools for tests and builds reach no user. */
export function shippedVulnerabilities(
  { vulnerabilities = {} }: AuditReport,
  folders: readonly string[],
): Vulnerability[] {
  return Object.values(vulnerabilities).filter(({ nodes }) => nodes.some(folder => folders.includes(folder)))
}
