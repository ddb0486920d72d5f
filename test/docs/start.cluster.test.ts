import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { freePortsInRow } from '../harness/ports.ts'
import { main, root } from '../harness/program.ts'
import { endWithUs } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'

const [whileRunning, afterwards] = readFileSync(join(root, 'docs', 'start.md'), 'utf8')
  .split('Stop the cluster with Ctrl-C')
  .map(part => Array.from(part.matchAll(/```sh\n(.*?)```/gs), ([, block]) => block!))

for (const flags of [[], ['--secure']])
  test(`the shell blocks of the start page run as they stand, at other ports, after ${['up', ...flags].join(' ')}`, async t => {
    const cwd = mkdtempSync(join(tmpdir(), 'dmq-start-'))
    t.after(() => rmSync(cwd, { recursive: true }))
    for (const name of ['bin', 'examples']) symlinkSync(join(root, name), join(cwd, name))

    const ports = await freePortsInRow(9)
    const [metadata, storage, kafka] = [ports.slice(0, 3), ports.slice(3, 6), ports.slice(6)]
    const args = ['--metadata-port', metadata[0], '--storage-port', storage[0], '--kafka-port', kafka[0]].map(
      String,
    )
    const up = spawn(process.execPath, [main, 'up', ...flags, ...args], {
      cwd,
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    endWithUs(up)
    t.after(() => up.kill())
    let printed = ''
    up.stdout.on('data', chunk => (printed += chunk))
    await until(
      () => `the cluster is ready: ${printed}`,
      async () => printed.includes('Things to try') && printed.includes('kcat'),
    )
    const scheme = flags.includes('--secure') ? 'https' : 'http'
    assert.deepEqual(
      new Set(printed.slice(printed.indexOf('The cluster is ready')).match(/\bhttps?(?=:\/\/)/g)),
      new Set([scheme]),
    )
    assert.deepEqual(new Set(printed.match(/(?<=serves[\w ]* at )https?/g)), new Set([scheme]))

    const env = {
      ...process.env,
      PATH: `${dirname(process.execPath)}:${process.env.PATH}`,
      CURL_HOME: '.dmq',
      DMQ_BOOTSTRAP: metadata.map(port => `localhost:${port}`).join(),
      KAFKA_BROKERS: kafka.map(port => `localhost:${port}`).join(),
    }
    const run = async (blocks: readonly string[]): Promise<string> => {
      const script = blocks.join('\n').replaceAll(/:909([123])/g, (_, id) => `:${metadata[id - 1]}`)
      return (await promisify(execFile)('bash', ['-ec', script], { cwd, env })).stdout
    }

    const proposed = printed
      .slice(printed.indexOf('Things to try'), printed.indexOf('The console:'))
      .match(/^ {5}.*/gm)!
    assert.match(
      await run(proposed.map(line => line.replaceAll(/\bemails\b/g, 'proposed-emails'))),
      /ada@example.com[\s\S]*hello/,
    )

    const shown = await run(whileRunning!)
    assert.equal(shown.match(/\{"sum":12\}/g)?.length, 4, 'both records are read, before and after the kill')

    up.kill('SIGINT')
    await once(up, 'exit')
    assert.match(await run([whileRunning![0]!, ...afterwards!]), /CreateTopicCommand/)
  })
