import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { SERVED_APIS } from '../../../src/storage-node/kafka-api/kafka-api.ts'
import { ERROR_CODES } from '../../../src/testing/error-codes.ts'

const src = join(import.meta.dirname, '..', '..', '..', 'src')

test('the types name every request and every error', () => {
  const source = readFileSync(join(src, 'testing', 'types.ts'), 'utf8')
  const namesOf = (type: string): string[] => {
    const [union] = source.split(`export type ${type} =`)[1]!.split('\n\n')
    return Array.from(union!.matchAll(/'(\w+)'/g), match => match[1]!).sort()
  }
  assert.deepEqual(namesOf('ApiName'), SERVED_APIS.map(({ name }) => name).sort())
  assert.deepEqual([...namesOf('KafkaErrorName'), 'NONE'].sort(), Object.keys(ERROR_CODES).sort())
})
