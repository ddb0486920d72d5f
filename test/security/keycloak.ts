import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../harness/ports.ts'
import { root } from '../harness/program.ts'
import { ForeignServer } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'

/** `.ci/keycloak` installs it. */
const HOME = join(root, '.dmq', 'keycloak')
/** Enough for a machine that is many times as slow. */
const START_MS = 1_200_000

export const PASSWORD = 'the-password-of-a-test'
export const SECRET = 'a+secret/of a test='

function person(username: string, groups: readonly string[], domain = 'example.org'): object {
  return {
    username,
    email: `${username}@${domain}`,
    emailVerified: true,
    firstName: username,
    lastName: 'Test',
    enabled: true,
    groups,
    credentials: [{ type: 'password', value: PASSWORD }],
  }
}

/** A client as the page on single sign-on sets it up: with the device flow, with PKCE required, and with a mapper for groups. */
function client(clientId: string, more: object): object {
  const config = { 'claim.name': 'groups', 'full.path': 'true', 'id.token.claim': 'true' }
  return {
    clientId,
    attributes: { 'pkce.code.challenge.method': 'S256', 'oauth2.device.authorization.grant.enabled': 'true' },
    protocolMappers: [
      { name: 'groups', protocol: 'openid-connect', protocolMapper: 'oidc-group-membership-mapper', config },
    ],
    ...more,
  }
}

/** Starts Keycloak on loopback, with the confidential client `dmq` and the public client `dmq-terminal`. */
export async function startKeycloak(
  consoles: readonly string[],
): Promise<{ server: ForeignServer; issuer: string }> {
  const realm = {
    realm: 'test',
    enabled: true,
    oauth2DevicePollingInterval: 1,
    accessCodeLifespan: 600,
    groups: [{ name: 'platform' }, { name: 'Sales, EMEA' }, { name: 'chess' }],
    users: [
      person('ada', ['/platform']),
      person('bob', ['/Sales, EMEA']),
      person('cy', ['/chess']),
      person('di', ['/platform'], 'other.test'),
    ],
    clients: [
      client('dmq', { secret: SECRET, redirectUris: consoles }),
      client('dmq-terminal', { publicClient: true, standardFlowEnabled: false }),
    ],
  }
  mkdirSync(join(HOME, 'data', 'import'), { recursive: true })
  writeFileSync(join(HOME, 'data', 'import', 'test-realm.json'), JSON.stringify(realm))

  const [port] = await freePorts(1)
  // Without kc.sh, which would leave Java running when it is killed.
  const command = [
    'java',
    '-Xmx512m',
    // It runs for a minute, so the optimizing compiler would cost more than it gains.
    '-XX:TieredStopAtLevel=1',
    ...['util', 'util.concurrent', 'security', 'lang'].map(
      name => `--add-opens=java.base/java.${name}=ALL-UNNAMED`,
    ),
    `-Dkc.home.dir=${HOME}`,
    `-Djboss.server.config.dir=${join(HOME, 'conf')}`,
    '-Djava.util.logging.manager=org.jboss.logmanager.LogManager',
    '-Djava.util.concurrent.ForkJoinPool.common.threadFactory=io.quarkus.bootstrap.forkjoin.QuarkusForkJoinWorkerThreadFactory',
    `--class-path=${join(HOME, 'lib', 'quarkus-run.jar')}`,
    'io.quarkus.bootstrap.runner.QuarkusEntryPoint',
    'start',
    '--optimized',
    '--import-realm',
    '--cache=local',
    '--http-enabled=true',
    '--http-host=127.0.0.1',
    `--http-port=${port}`,
    `--hostname=http://127.0.0.1:${port}`,
  ]
  const server = new ForeignServer('Keycloak', { host: '127.0.0.1', port: port! }, command, {})
  const issuer = `${server.url}/realms/test`
  const isUp = async (): Promise<boolean> => {
    if (!server.running) throw new Error(`Keycloak has ended:\n${server.output}`)
    return (await fetch(`${issuer}/.well-known/openid-configuration`)).ok
  }
  await until('Keycloak has started', isUp, START_MS)
  return { server, issuer }
}
