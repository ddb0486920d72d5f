// Every message that storage nodes send each other, beside the replication of records. The sender has checked all permissions.

export { changeMany, listWhole } from './bulk-messages.ts'
export * from './flow-messages.ts'
export * from './key-messages.ts'
export * from './leader-messages.ts'
export * from './log-messages.ts'
export * from './migration-messages.ts'
export * from './queue-messages.ts'
export * from './registry-messages.ts'
export * from './schedule-messages.ts'
export * from './share-state-messages.ts'
export * from './subscription-messages.ts'
export * from './transaction-messages.ts'
