import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TRANSACTIONS_HAVE_EPOCHS } from '../../../../src/shared/metadata/features.ts'
import { featuresOf } from '../../../../src/storage-node/kafka-api/admin/update-features.ts'
import { Machine } from '../../shared/metadata/machine.ts'

test('clients are told of `transaction.version` 2 when every storage node serves it', () => {
  const machine = new Machine()
  const transactionVersionAt = (level: number) => {
    machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': level } })
    const { finalizedFeatures } = featuresOf(machine.image)
    return finalizedFeatures.find(({ name }) => name === 'transaction.version')?.maxVersionLevel
  }
  assert.equal(transactionVersionAt(TRANSACTIONS_HAVE_EPOCHS - 1), undefined)
  assert.equal(transactionVersionAt(TRANSACTIONS_HAVE_EPOCHS), 2)
})
