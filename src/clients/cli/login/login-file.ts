import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { FatalError, lineOf } from 'dmq-wire/base/errors'
import { requireTextFile, withHome } from 'dmq-wire/io/text-file'
import { LOCAL_KEY_FILE } from '../../../shared/io/cluster-key-file.ts'
import { nodeDisk, removeFile } from '../../../shared/io/node-disk.ts'

/** File in which `dmq up --secure` leaves the login of its administrator. */
export const LOCAL_LOGIN_FILE = '.dmq/login.json'

/** The nodes of `dmq up`. */
export const DEFAULT_BOOTSTRAP = 'http://localhost:9091,http://localhost:9092,http://localhost:9093'

/** The login at one cluster. */
export type SavedLogin = {
  readonly bootstrap: readonly string[]
  readonly user: string
  readonly caFile?: string
  readonly token?: string
  readonly password?: string
}

/** Returns the file that `dmq login` writes. */
export function ownLoginFile(): string {
  const { DMQ_LOGIN_FILE, XDG_CONFIG_HOME } = process.env
  return DMQ_LOGIN_FILE
    ? withHome(DMQ_LOGIN_FILE)
    : join(XDG_CONFIG_HOME || join(homedir(), '.config'), 'dmq', 'login.json')
}

/**
 * Returns the login for a command; null: there is none. `urls` null: the user has named no nodes. Beside the folder of `dmq up`, a command then means that
 * cluster, and not one at which its user has logged in some time.
 */
export function savedLoginFor(urls: readonly string[] | null): SavedLogin | null {
  const isNamed = Boolean(process.env.DMQ_LOGIN_FILE)
  const isBesideUp = !isNamed && urls === null && existsSync(LOCAL_KEY_FILE)
  const wanted = (isBesideUp ? DEFAULT_BOOTSTRAP.split(',') : urls)?.map(hostOf)
  const isMeant = ({ bootstrap }: SavedLogin): boolean =>
    wanted === undefined || bootstrap.some(url => wanted.includes(hostOf(url)))
  const own = readLogin(ownLoginFile())
  if (own !== null && isMeant(own)) return own
  const local = isNamed ? null : readLogin(LOCAL_LOGIN_FILE)
  return local !== null && (urls === null || isMeant(local)) ? local : null
}

function hostOf(url: string): string | undefined {
  return URL.parse(url)?.host
}

export function readLogin(path: string): SavedLogin | null {
  if (!existsSync(path)) return null
  const content = requireTextFile(path)
  try {
    const login = JSON.parse(content) as SavedLogin
    const { bootstrap, user, caFile = '', token = '', password = '' } = login
    if (
      Array.isArray(bootstrap) &&
      [...bootstrap, user, caFile, token, password].every(text => typeof text === 'string')
    )
      return login
  } catch {}
  // The parser's own message would quote the secret.
  throw new FatalError(`${path} is not a login that dmq has written. Delete it, and run dmq login`)
}

export function saveLogin(path: string, login: SavedLogin): void {
  nodeDisk.makeFolder(dirname(path))
  nodeDisk.replaceFile(path, Buffer.from(`${JSON.stringify(login, null, 2)}\n`))
}

export function saveOwnLogin(login: SavedLogin): void {
  const path = ownLoginFile()
  try {
    saveLogin(path, login)
  } catch (error) {
    throw new FatalError(
      `cannot save the login in ${path}: ${lineOf(error)}. Name a file that you may write in DMQ_LOGIN_FILE, or use --print-token`,
    )
  }
}

export function forgetLogin(path: string): void {
  removeFile(path)
}
