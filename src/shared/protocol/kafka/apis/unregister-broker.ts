import { i16, i32, text } from '../fields.ts'
import { api } from './api.ts'

/** Removes a broker that is gone for good. */
export const unregisterBroker = api({
  key: 64,
  name: 'UnregisterBroker',
  versions: [0, 0],
  flexible: 0,
  request: { brokerId: i32 },
  response: { throttleTimeMs: i32, errorCode: i16, errorMessage: text.nullable() },
})
