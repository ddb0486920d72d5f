/** Returns the options of a test that cannot run on Windows. A run lists its skipped tests by their reasons. */
export function needsPosix(what: string): { readonly skip: string | false } {
  return { skip: process.platform === 'win32' && `needs Linux or macOS, for ${what}` }
}

/** The same for a test that needs root on Linux. */
export function needsRoot(what: string): { readonly skip: string | false } {
  return {
    skip: !(process.platform === 'linux' && process.getuid?.() === 0) && `needs root on Linux, for ${what}`,
  }
}
