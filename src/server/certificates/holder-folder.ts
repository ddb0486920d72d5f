import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { withoutDeviceName } from '../../shared/base/file-names.ts'

type Disk = { list(folder: string): string[]; exists(path: string): boolean }

const REAL_DISK: Disk = { list: folder => readdirSync(folder), exists: existsSync }

/**
 * Returns the folder for the certificate of a host or a user. It has that name wherever the system allows it. On a disk that
 * ignores case, the user `ada` would else get the key of `Ada`, and replace her certificate.
 */
export function holderFolder(
  parent: string,
  name: string,
  platform = process.platform,
  disk = REAL_DISK,
): string {
  const allowed = platform === 'win32' ? allowedOnWindows(name) : name
  const listed = disk.exists(parent) ? disk.list(parent) : []
  let own = allowed
  // Neither a host nor an encoded user has a plus in its name.
  for (let number = 2; !listed.includes(own) && disk.exists(join(parent, own)); number++)
    own = `${allowed}+${number}`
  return own
}

function allowedOnWindows(name: string): string {
  const encode = (sign: string): string => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`
  return withoutDeviceName(name.replace(/[<>:"|?*]|\.$/g, encode))
}
