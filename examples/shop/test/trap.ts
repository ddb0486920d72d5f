// Loaded into a relay with --import. It kills or freezes the process before its first send, or after the first that succeeds.
// A signal from outside would seldom hit these moments.

import { writeSync } from 'node:fs'
import { Producer } from '@platformatic/kafka'

export type Trap = 'SIGKILL before' | 'SIGKILL after' | 'SIGSTOP before'

const [signal, when] = process.env.TRAP!.split(' ')
const { send } = Producer.prototype

function spring(): void {
  Producer.prototype.send = send
  writeSync(1, 'trapped\n')
  process.kill(process.pid, signal)
}

Producer.prototype.send = async function (this: unknown, ...args: unknown[]) {
  if (when === 'before') spring()
  const result = await Reflect.apply(send, this, args)
  if (when === 'after') spring()
  return result
}
