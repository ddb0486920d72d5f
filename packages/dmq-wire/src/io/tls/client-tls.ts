import { certificatesIn, keyIn } from './certificate-set.ts'
import { readPem, readTlsFolder } from './certificates.ts'

export type ClientTls = {
  /** The file of the issuers that it trusts; null: those of the system. */
  readonly caFile: string | null
  /** In PEM. With `cert` and `key` it logs in by its certificate. */
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string }
}

/** Reads a client's files for TLS. It trusts `caFile`, or else the folder's CA, or else `otherCaFile`. Throws a `FatalError`. */
export function clientTlsOf(
  { caFile: given, tlsDir }: { readonly caFile?: string | undefined; readonly tlsDir?: string | undefined },
  otherCaFile: string | null = null,
): ClientTls {
  const files = tlsDir === undefined ? null : readTlsFolder(tlsDir)
  const caFile = given ?? files?.ca?.from ?? otherCaFile
  const trust = caFile === null ? {} : { ca: certificatesIn(readPem(caFile)).join('') }
  if (files === null) return { caFile, tls: trust }
  const cert = certificatesIn(files.cert).join('')
  const key = keyIn(files.key).export({ type: 'pkcs8', format: 'pem' }) as string
  return { caFile, tls: { ...trust, cert, key } }
}
