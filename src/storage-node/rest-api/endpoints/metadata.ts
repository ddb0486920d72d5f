import { DmqError, messageOf } from 'dmq-wire/base/errors'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { StorageUpdate } from '../../../shared/protocol/rest/storage-update.ts'
import { commandFault } from '../../../shared/rest/command-fault.ts'
import { storageEndpoint } from '../context.ts'

export const handleReceiveMetadata = storageEndpoint(routes.receiveMetadata, ({ node }, { body }) => {
  checkCommands(body)
  try {
    return node.receiveUpdate(body)
  } catch (error) {
    if (error instanceof DmqError || body.snapshot === undefined) throw error
    throw new DmqError('INVALID_REQUEST', `body snapshot: ${messageOf(error)}`)
  }
})

function checkCommands({ commands = [] }: StorageUpdate): void {
  for (const [i, { commandType, commandData }] of commands.entries()) {
    const fault = commandFault(commandType, commandData)
    if (fault !== null) throw new DmqError('INVALID_REQUEST', `body commands.${i}: ${fault}`)
  }
}
