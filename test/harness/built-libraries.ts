import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { bundleBullMq, bundleQueue } from '../../scripts/bundle-libraries.ts'
import { root } from './program.ts'

/** Gives a project both libraries as they are published, without their types. Resolves with the sources of `dmq-bullmq`. */
export async function installLibraries(project: string): Promise<string[]> {
  const modules = join(project, 'node_modules')
  for (const name of ['dmq-queue', 'dmq-bullmq'])
    cpSync(join(root, 'packages', name, 'package.json'), join(modules, name, 'package.json'))
  await bundleQueue([join(modules, 'dmq-queue/dist')])
  return bundleBullMq(join(modules, 'dmq-bullmq/dist'))
}
