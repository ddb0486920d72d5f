import { requestOf } from 'dmq-wire/rest/request'
import { onCluster } from 'dmq-wire/security/acl'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import {
  alterUserScramCredentials,
  describeUserScramCredentials,
  usersIn,
} from '../../../shared/protocol/kafka/apis/scram-credentials.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { SCRAM_ITERATIONS, saltedCredential } from '../../../shared/security/scram.ts'
import type { ScramMechanism, User } from '../../../shared/security/user.ts'
import { SCRAM_MECHANISMS, userNameFault } from '../../../shared/security/user.ts'
import type { Outcome } from '../admin/controller-change.ts'
import { catchUp, change, DONE, isRepeated, refusal } from '../admin/controller-change.ts'
import type { KafkaContext } from '../handler.ts'
import { handler } from '../handler.ts'

type Alterations = RequestOf<typeof alterUserScramCredentials>

const SALT_BYTES_MAX = 256

/** Kafka numbers the mechanisms from 1 on. */
function mechanismOf(number: number): ScramMechanism | undefined {
  return SCRAM_MECHANISMS[number - 1]
}

function infosOf(user: User | undefined): { mechanism: number; iterations: number }[] {
  return SCRAM_MECHANISMS.flatMap((name, i) => {
    const credential = user?.credentials[name]
    return credential === undefined ? [] : { mechanism: i + 1, iterations: credential.iterations }
  })
}

export const handleDescribeUserScramCredentials = handler(
  describeUserScramCredentials,
  onCluster('DESCRIBE'),
  ({ security: { table } }, { users }) => {
    const all = (): string[] =>
      [...table.users.values().filter(user => infosOf(user).length > 0)].map(({ name }) => name)
    const names = users?.length ? users.map(({ name }) => name) : all()
    const isTwice = isRepeated(names, name => name)
    const results = [...new Set(names)].map(user => {
      const credentialInfos = infosOf(table.users.get(user))
      if (isTwice(user))
        return {
          user,
          ...refusal('DUPLICATE_RESOURCE', `${user} is named more than once`),
          credentialInfos: [],
        }
      const outcome =
        credentialInfos.length > 0
          ? DONE
          : refusal('RESOURCE_NOT_FOUND', `there is no user ${user} with credentials for SCRAM`)
      return { user, ...outcome, credentialInfos }
    })
    return { throttleTimeMs: 0, ...DONE, results }
  },
)

export const handleAlterUserScramCredentials = handler(
  alterUserScramCredentials,
  onCluster('ADMINISTER'),
  async (context, request, { access }) => {
    const deletions = Map.groupBy(request.deletions, ({ name }) => name)
    const upsertions = Map.groupBy(request.upsertions, ({ name }) => name)
    const results = usersIn(request).map(async user => {
      const own = { deletions: deletions.get(user) ?? [], upsertions: upsertions.get(user) ?? [] }
      const fault = faultOf(user, own, access.caller.isEncrypted)
      return { user, ...(fault ?? (await alter(context, user, own))) }
    })
    return { throttleTimeMs: 0, results: await Promise.all(results) }
  },
)

function faultOf(name: string, { deletions, upsertions }: Alterations, isEncrypted: boolean): Outcome | null {
  const all = [...deletions, ...upsertions]
  const unacceptable = (text: string): Outcome => refusal('UNACCEPTABLE_CREDENTIAL', text)
  const { min, max } = SCRAM_ITERATIONS
  if (userNameFault(name) !== null) return unacceptable(userNameFault(name)!)
  if (all.some(({ mechanism }) => mechanismOf(mechanism) === undefined))
    return refusal('UNSUPPORTED_SASL_MECHANISM', 'the mechanisms are 1 (SCRAM-SHA-256) and 2 (SCRAM-SHA-512)')
  if (all.some(isRepeated(all, ({ mechanism }) => `${mechanism}`)))
    return refusal('DUPLICATE_RESOURCE', 'a credential is named more than once')
  for (const { iterations, salt, saltedPassword } of upsertions) {
    if (iterations < min || iterations > max)
      return unacceptable(`${iterations} iterations are given; expected ${min} to ${max}`)
    if (salt.length === 0 || salt.length > SALT_BYTES_MAX || saltedPassword.length === 0)
      return unacceptable(`a salt has 1 to ${SALT_BYTES_MAX} bytes, and a password is not empty`)
    if (!isEncrypted)
      return unacceptable('whoever reads this request can log in with it. Send it to a listener with TLS')
  }
  return null
}

async function alter(
  context: KafkaContext,
  name: string,
  { deletions, upsertions }: Alterations,
): Promise<Outcome> {
  if (deletions.length > 0) await catchUp(context)
  const known = context.security.table.users.get(name)?.credentials ?? {}
  if (deletions.some(({ mechanism }) => known[mechanismOf(mechanism)!] === undefined))
    return refusal('RESOURCE_NOT_FOUND', `${name} has no such credential`)

  const credentials = Object.fromEntries([
    ...deletions.map(({ mechanism }) => [mechanismOf(mechanism), null]),
    ...upsertions.map(({ mechanism, saltedPassword, salt, iterations }) => [
      mechanismOf(mechanism),
      saltedCredential(mechanismOf(mechanism)!, saltedPassword, salt, iterations),
    ]),
  ])
  return change(context, requestOf(routes.changeScram, { body: { name, credentials } }))
}
