import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'

const isRoot = process.getuid?.() === 0 && process.platform === 'linux'
export const asRoot = isRoot ? {} : { skip: 'mounting a small disk takes root on Linux' }

/** Mounts a small disk at a folder. Returns null if that is not allowed (a container without the right to mount). */
export function mountSmallDisk(folder: string, bytes: number, inodes = 0): Disposable | null {
  mkdirSync(folder)
  try {
    execFileSync(
      'mount',
      ['-t', 'tmpfs', '-o', `size=${bytes}${inodes === 0 ? '' : `,nr_inodes=${inodes}`}`, 'tmpfs', folder],
      { stdio: 'ignore' },
    )
  } catch {
    return null
  }
  return { [Symbol.dispose]: () => void execFileSync('umount', ['-l', folder]) }
}

export function bytesLeftIn(refusal: string | null): number {
  return Number(/(\d+) bytes left/.exec(refusal ?? '')?.[1])
}
