// kcat, behind the protocol of `foreign-client.ts`: each call is one command.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { Read, Write } from '../foreign-client.ts'
import { serve } from './json-lines.ts'
import { login } from './login.ts'

const LOGIN = Object.entries(
  login === null
    ? {}
    : {
        'ssl.ca.location': login.ca,
        ...(login.mechanism === 'certificate'
          ? {
              'security.protocol': 'SSL',
              'ssl.certificate.location': login.certificate,
              'ssl.key.location': login.key,
            }
          : {
              'security.protocol': 'SASL_SSL',
              'sasl.mechanism': login.mechanism,
              'sasl.username': login.username,
              'sasl.password': login.password,
            }),
      },
).flatMap(([name, value]) => ['-X', `${name}=${value}`])

async function kcat(args: readonly string[], input = ''): Promise<string> {
  const running = promisify(execFile)('kcat', ['-b', process.argv[2]!, ...LOGIN, ...args])
  running.child.stdin!.end(input)
  return (await running).stdout
}

await serve({
  async topics() {
    return JSON.parse(await kcat(['-L', '-J'])).topics.map(({ topic }: { topic: string }) => topic)
  },

  async write({ topic, values, codec, acks, idempotent }: Write) {
    const settings = [`acks=${acks}`, `enable.idempotence=${idempotent}`, 'linger.ms=50'].flatMap(one => [
      '-X',
      one,
    ])
    await kcat(['-P', '-t', topic, '-p', '0', '-z', codec, ...settings], values.join('\n'))
  },

  async read({ topic, count, offset = 0, time }: Read) {
    const start = time === undefined ? `${offset}` : `s@${time}`
    const lines = await kcat(['-C', '-q', '-t', topic, '-p', '0', '-o', start, '-c', `${count}`])
    return lines.trimEnd().split('\n')
  },
})
