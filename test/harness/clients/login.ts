import { readFileSync } from 'node:fs'
import type { Login } from '../foreign-client.ts'

export const login: Login | null = JSON.parse(process.argv[3] ?? 'null')

/** Options of Node's TLS. */
export const tls = login && {
  ca: readFileSync(login.ca),
  ...(login.mechanism === 'certificate' && {
    cert: readFileSync(login.certificate),
    key: readFileSync(login.key),
  }),
}
