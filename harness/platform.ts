/** Returns the options of a test that cannot run on Windows. A run lists its skipped tests by their reasons. */
export function needsPosix(what: string): { readonly skip: string | false } {
  return { skip: process.platform === 'win32' && `needs Linux or macOS, for ${what}` }
}
