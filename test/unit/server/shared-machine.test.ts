import assert from 'node:assert/strict'
import { test } from 'node:test'
import { refuseUnnamedHost } from '../../../src/server/storage/shared-machine.ts'

function startLast(...hosts: string[]): void {
  const storage = hosts.map((host, i) => ({
    id: 101 + i,
    host,
    port: 8081 + i,
    url: '',
    rack: null,
    pairedId: null,
  }))
  refuseUnnamedHost(storage.at(-1)!, storage)
}

test('a storage node that shares its address must name its host, if the cluster has other addresses', () => {
  assert.throws(
    () => startLast('a', 'b', 'a'),
    /101 and 103 both have the host a.*--host-id 101.*--host-id 103/,
  )
  for (const hosts of [
    ['a', 'a', 'b'],
    ['a', 'a', 'a'],
    ['localhost', '127.0.0.2', 'localhost'],
  ])
    assert.doesNotThrow(() => startLast(...hosts))
})
