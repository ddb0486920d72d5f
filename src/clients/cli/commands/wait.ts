import type { Command } from 'commander'
import { lineOf } from 'dmq-wire/base/errors'
import { nodeUrl } from 'dmq-wire/base/node-address'
import { callNode } from 'dmq-wire/rest/client/call'
import { asFailure, RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { AnswerOf } from 'dmq-wire/rest/route'
import { HttpClient } from '../../../shared/io/http-client.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { duration, wholeNumber } from '../arguments.ts'
import { keyOf, withKey } from '../key-option.ts'
import { credentialsFor } from '../login/credentials.ts'
import { savedLoginFor } from '../login/login-file.ts'
import { printJson, printText } from '../output.ts'
import { pause, proving } from '../quorum-read.ts'
import { obstaclesToRoll, obstaclesToStop, requireRollingLevel } from '../servers/safety.ts'
import { inSession, tlsOptions } from '../session.ts'

/** A look gets this long, however little of the timeout is left. */
const LOOK_MS_MIN = 2_000

type Probe = typeof routes.ready | typeof routes.inSync

export function wait(program: Command): void {
  const group = program
    .command('wait')
    .description(
      'wait until a node is ready, in sync, or safe to stop; exit code 1 with the reason if time runs out',
    )
    .addHelpText(
      'after',
      '\nExamples:\n  dmq wait in-sync\n  dmq wait ready host1:9091 --timeout 5m\n  dmq wait safe-to-stop 102',
    )
  probe(group, 'ready', routes.ready, 'a node can do its work')
  probe(
    group,
    'in-sync',
    routes.inSync,
    'a storage node has caught up since it started, and the metadata node of its server votes',
  )

  withKey(group.command('safe-to-stop'))
    .argument('<id>', 'broker id', wholeNumber)
    .description(
      'every partition and the quorum can do without the machine of a broker: its brokers and its metadata node',
    )
    .addHelpText('after', '\nExample:\n  dmq wait safe-to-stop 102 --timeout 10m')
    .action((brokerId: number, _options: object, command: Command) => {
      return inSession(command, async session => {
        const client = proving(session.client, keyOf(command, session))
        await untilNone(`broker ${brokerId} is not safe to stop`, session.timeoutMs, () =>
          obstaclesToStop(client, brokerId, Math.max(LOOK_MS_MIN, session.timeoutMs)),
        )
        session.print({ brokerId, safeToStop: true }, () => `broker ${brokerId} is safe to stop`)
      })
    })

  withKey(group.command('safe-to-roll'))
    .description(
      'no server is down or behind, so a rolling restart may begin; topics with too few replicas do not count',
    )
    .option(
      '--first <id>',
      'a broker of the server that is restarted first: that one may be down',
      wholeNumber,
    )
    .addHelpText('after', '\nExample:\n  dmq wait safe-to-roll --first 103 --timeout 2m')
    .action(({ first }: { first?: number }, command: Command) => {
      return inSession(command, async session => {
        const client = proving(session.client, keyOf(command, session))
        await requireRollingLevel(client)
        await untilNone('a rolling restart is not safe', session.timeoutMs, () =>
          obstaclesToRoll(client, first ?? null, Math.max(LOOK_MS_MIN, session.timeoutMs)),
        )
        session.print({ safeToRoll: true }, () => 'a rolling restart may begin')
      })
    })
}

function probe(group: Command, name: string, route: Probe, description: string): void {
  tlsOptions(group.command(name))
    .argument('[node]', 'its REST address', 'localhost:8081')
    .description(description)
    .option('--timeout <ms>', 'how long to wait: 5m, or milliseconds', duration, 60_000)
    .option('--json', 'print JSON')
    .addHelpText('after', `\nExample:\n  dmq wait ${name} host1:8081 --timeout 5m`)
    .action(
      async (node: string, { timeout, json }: { timeout: number; json?: boolean }, command: Command) => {
        const url =
          nodeUrl(node) ??
          command.error(`error: ${JSON.stringify(node)} is not the address of a node; host:8081 is expected.`)
        const state = name.replace('-', ' ')
        const http = new HttpClient(credentialsFor(command.opts(), [url], savedLoginFor([url])).http)
        try {
          await untilNone(`${url} is not ${state}`, timeout, () => reasonsAt(http, url, route))
        } finally {
          http.close()
        }
        if (json === true) printJson(JSON.stringify({ url, status: state }, null, 2))
        else printText(`${url} is ${state}`)
      },
    )
}

/** Looks at least once. */
async function untilNone(
  what: string,
  timeoutMs: number,
  look: () => Promise<readonly string[]>,
): Promise<void> {
  for (const end = performance.now() + timeoutMs; ; await pause()) {
    const reasons = await look()
    if (reasons.length === 0) return
    if (performance.now() >= end) throw new RequestFailed('TIMED_OUT', `${what}: ${reasons.join('; ')}`)
  }
}

async function reasonsAt(http: HttpClient, url: string, route: Probe): Promise<readonly string[]> {
  const failure = await callNode({ http, url, timeoutMs: LOOK_MS_MIN }, route).then(() => null, asFailure)
  if (failure === null) return []
  const { answer, cause } = failure
  if (answer === null) return [`it does not answer (${lineOf(cause)})`]
  if (answer.status === 404)
    throw new RequestFailed('NOT_FOUND', `${url}${route.path} does not exist. Only storage nodes have it`)
  const { reasons = [] } = (answer.body ?? {}) as Partial<AnswerOf<Probe>>
  return reasons.length > 0 ? reasons : [`it answers with status ${answer.status}`]
}
