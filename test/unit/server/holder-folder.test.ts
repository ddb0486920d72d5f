import assert from 'node:assert/strict'
import { basename } from 'node:path'
import { test } from 'node:test'
import { holderFolder } from '../../../src/server/certificates/holder-folder.ts'

function diskWith(names: string[], spelling: (name: string) => string) {
  const exists = (path: string) => ['certs', ...names].map(spelling).includes(spelling(basename(path)))
  return { list: () => names, exists }
}

test('certificates: names that differ in case keep a folder each on a disk that ignores case', () => {
  const names: string[] = []
  const disk = diskWith(names, name => name.toLowerCase())
  const folderOf = (name: string) => holderFolder('certs', name, 'darwin', disk)
  const users = ['user-Ada', 'user-ada', 'user-ADA']
  for (const user of users) names.push(folderOf(user))
  assert.deepEqual(names, ['user-Ada', 'user-ada+2', 'user-ADA+3'])
  assert.deepEqual(users.map(folderOf), names)
})

test('certificates: a folder has the name of its holder, unless Windows forbids that', () => {
  const names = ['user-ada', 'aux.example.org', 'nul', 'fd00::1', 'user-*', 'user-j.r.', 'console']
  const foldersOn = (platform: NodeJS.Platform) =>
    names.map(name => holderFolder('certs', name, platform, diskWith(['user-Ada'], String)))
  assert.deepEqual(foldersOn('linux'), names)
  assert.deepEqual(foldersOn('win32'), [
    'user-ada',
    'aux~.example.org',
    'nul~',
    'fd00%3A%3A1',
    'user-%2A',
    'user-j.r%2E',
    'console',
  ])
})
