export const UPGRADE =
  'Upgrade it to version 6; for the copy of a dependency, use "overrides" in package.json'
export const LOAD_FIRST = 'Make this the first import, or start with: node --import dmq-bullmq/register'

/** Not a warning of Node, because many deployments switch those off. */
export function warn(message: string): void {
  console.warn(`dmq-bullmq/register: ${message}`)
}
