import Type, { type Static } from 'typebox'
import { Silent } from './group-schemas.ts'

const Nullable = <T extends Type.TSchema>(type: T) => Type.Union([type, Type.Null()])

export const TransactionParams = Type.Object({
  transactionalId: Type.String({ minLength: 1, maxLength: 1_000 }),
})

/** A transactional id, as its coordinator knows it. */
export const TransactionView = Type.Object({
  transactionalId: Type.String(),
  state: Type.String(),
  producerId: Type.Integer(),
  producerEpoch: Type.Integer(),
  startedAt: Nullable(Type.Integer({ description: 'epoch milliseconds; null: none is open' })),
  timeoutMs: Type.Integer({ description: 'when it is open for longer, it is aborted' }),
  topics: Type.Array(Type.Object({ topic: Type.String(), partitions: Type.Array(Type.Integer()) })),
  coordinator: Type.Integer({ description: 'the broker that coordinates it' }),
})
export type TransactionView = Static<typeof TransactionView>

export const TransactionList = Type.Object({ transactions: Type.Array(TransactionView), silent: Silent })
export type TransactionList = Static<typeof TransactionList>
