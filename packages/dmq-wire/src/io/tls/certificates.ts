import { join } from 'node:path'
import { FatalError, lineOf } from '../../base/errors.ts'
import { readTextFile, withHome } from '../text-file.ts'
import type { CertificateSet, Pem, PemFiles } from './certificate-set.ts'

/** The names of the files in a folder of certificates. Kubernetes has the same in a Secret for TLS. */
export const TLS_FILES = { cert: 'tls.crt', key: 'tls.key', ca: 'ca.crt' } as const

/** Throws {@link FatalError}. */
export function readPem(path: string): Pem {
  try {
    return { text: readTextFile(path), from: path }
  } catch (error) {
    throw new FatalError(`${path} cannot be read (${(error as NodeJS.ErrnoException).code ?? lineOf(error)})`)
  }
}

export function readTlsFolder(folder: string): PemFiles {
  const read = (name: string): Pem => readPem(join(withHome(folder), name))
  return { cert: read(TLS_FILES.cert), key: read(TLS_FILES.key), ca: read(TLS_FILES.ca) }
}

/** The certificates that are in force. They can be read again while the node runs. */
export class Certificates {
  readonly #read: () => PemFiles
  readonly #check: (files: PemFiles) => CertificateSet
  readonly #listeners: (() => void)[] = []
  #current: CertificateSet
  #texts: string

  /** Both functions throw {@link FatalError}, and so does this. */
  constructor(read: () => PemFiles, check: (files: PemFiles) => CertificateSet) {
    const files = read()
    this.#read = read
    this.#check = check
    this.#current = check(files)
    this.#texts = JSON.stringify(files)
  }

  get current(): CertificateSet {
    return this.#current
  }

  /** Returns whether the files have changed. Throws if they are bad: the old ones then stay in force. */
  reload(): boolean {
    const files = this.#read()
    if (JSON.stringify(files) === this.#texts) return false
    this.#current = this.#check(files)
    this.#texts = JSON.stringify(files)
    for (const listener of this.#listeners) listener()
    return true
  }

  onReload(listener: () => void): void {
    this.#listeners.push(listener)
  }
}
