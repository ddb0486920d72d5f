import { FatalError } from 'dmq-wire/base/errors'
import { addressOf } from 'dmq-wire/base/node-address'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { probe } from '../machine/probe.ts'

/** Shorter than the wait of the server's health port, so that the node that hangs is the one that is named. */
const TIMEOUT_MS = 3_000

/** Returns a function that asks the metadata node of this machine why it does not vote. Throws {@link FatalError}. */
export function voterProbe(given: string): () => Promise<string | null> {
  const address = addressOf(`http://${given}`)
  if (address === null)
    throw new FatalError(
      `--paired-voter is ${JSON.stringify(given)}; host:port is expected, such as localhost:9091`,
    )
  return () => probe({ name: 'the metadata node of this server', ...address }, routes.voter.path, TIMEOUT_MS)
}
