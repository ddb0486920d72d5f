import {
  alterUserScramCredentials,
  apiVersions,
  createAcls,
  deleteAcls,
  describeAcls,
  describeUserScramCredentials,
  metadata,
  saslAuthenticate,
  saslHandshake,
} from '../../harness/kafka/apis.ts'
import { type Case, inVersions } from '../play.ts'
import { ADMIN, passwordOf } from '../rights.ts'

const ANY = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
}
const RULE = {
  resourceType: 2,
  resourceName: 'a',
  patternType: 3,
  principal: 'User:a',
  host: '*',
  operation: 3,
  permissionType: 3,
}

const only = (hasRights: boolean, cases: readonly Case[]): Case[] => cases.map(one => ({ ...one, hasRights }))
/** Clusters list rules in orders of their own. */
const sorted = (items: readonly object[]): string[] => items.map(item => Object.values(item).join(' ')).sort()

const withoutRights = inVersions(describeAcls, [], 'without an authorizer', async (stage, version) => {
  await stage.ask('all', describeAcls, version, ANY)
  await stage.ask('one', createAcls, version, { creations: [RULE] })
  await stage.ask('all', deleteAcls, version, { filters: [ANY] })
})

const rules = inVersions(describeAcls, [], 'rules', async (stage, version) => {
  const principal = `User:${stage.name('a')}`
  const rule = { ...RULE, principal, resourceName: 'orders' }
  const creations = {
    ordinary: [
      {},
      { patternType: 4, resourceName: 'ord' },
      { resourceName: '*', permissionType: 2, host: '10.0.0.1' },
      { resourceType: 3 },
      { operation: 2 },
    ],
    again: [{}, {}],
    'on the cluster': [{ resourceType: 4, resourceName: 'kafka-cluster' }],
    'on a cluster of another name': [{ resourceType: 4 }],
    'without a name': [{ resourceName: '' }],
    'for a principal without a type': [{ principal: 'a' }],
  }
  for (const [what, some] of Object.entries(creations))
    await stage.ask(what, createAcls, version, { creations: some.map(more => ({ ...rule, ...more })) })

  const filters = [
    {},
    { resourceTypeFilter: 2 },
    ...[1, 2, 3, 4].flatMap(patternTypeFilter =>
      ['orders', 'ord', null].map(resourceNameFilter => ({ patternTypeFilter, resourceNameFilter })),
    ),
    { hostFilter: '*' },
    { operation: 2 },
    { permissionType: 2 },
  ]
  const describe = (more: object) =>
    stage.ask(
      JSON.stringify(more),
      describeAcls,
      version,
      { ...ANY, principalFilter: principal, ...more },
      ({ errorCode, resources }) => ({
        errorCode,
        ...sorted(resources.flatMap(({ acls, ...resource }) => acls.map(acl => ({ ...resource, ...acl })))),
      }),
    )
  for (const more of filters) await describe(more)
  for (const more of [
    { resourceNameFilter: 'other', resourceTypeFilter: 3 },
    { resourceNameFilter: 'orders', patternTypeFilter: 2, resourceTypeFilter: 2 },
    {},
  ]) {
    await stage.ask(
      JSON.stringify(more),
      deleteAcls,
      version,
      { filters: [{ ...ANY, principalFilter: principal, ...more }] },
      ({ filterResults }) =>
        filterResults.map(({ errorCode, matchingAcls }) => ({ errorCode, ...sorted(matchingAcls) })),
    )
    await describe({})
  }
})

const users = inVersions(describeUserScramCredentials, [], 'requests', async (stage, version) => {
  for (const names of [null, [], ['nobody'], ['nobody', 'nobody'], ['']]) {
    // Kafka sends no answer if it has to refuse a request without a list.
    stage.user = names === null ? ADMIN : undefined
    await stage.ask(
      JSON.stringify(names),
      describeUserScramCredentials,
      version,
      { users: names?.map(name => ({ name })) ?? null },
      // Kafka keeps the users that log in by PLAIN in a file.
      answer => ({
        ...answer,
        results: answer.results.filter(({ credentialInfos }) => credentialInfos.length === 0),
      }),
    )
  }
  await stage.ask('deletes nobody', alterUserScramCredentials, 0, {
    deletions: [{ name: 'nobody', mechanism: 1 }],
  })
})

const withoutLogins = inVersions(saslAuthenticate, [], 'where nobody logs in', async (stage, version) => {
  await stage.ask('ordinary', saslHandshake, Math.min(version, 1), { mechanism: 'PLAIN' })
  await stage.ask('ordinary', saslAuthenticate, version, { authBytes: Buffer.from('\0a\0b') })
})

const RIGHT = `\0${ADMIN}\0${passwordOf(ADMIN)}`
const MESSAGES = {
  right: RIGHT,
  wrong: `${RIGHT}x`,
  'as itself': ADMIN + RIGHT,
  'as another': `other${RIGHT}`,
  'of four parts': `${RIGHT}\0`,
  empty: '',
}

const logins = Object.entries(MESSAGES).flatMap(([what, message]) =>
  inVersions(saslAuthenticate, [], `a message that is ${what}`, async (stage, version) => {
    stage.user = null
    await stage.ask('PLAIN', saslHandshake, 1, { mechanism: 'PLAIN' }, ({ errorCode }) => ({ errorCode }))
    await stage.ask(
      what,
      saslAuthenticate,
      version,
      { authBytes: Buffer.from(message) },
      ({ errorCode, authBytes }) => ({ errorCode, authBytes }),
    )
    await stage.ask('after it', metadata, 1, { topics: [] })
  }),
)

/** Not asked: a host name, which Kafka stores and never matches, and DMQ refuses. */
const networks: Case = {
  name: 'networks as hosts of rules',
  async play(stage) {
    const rule = { ...RULE, principal: `User:${stage.name('a')}` }
    const legal = [
      '10.0.0.0/8',
      '10.1.2.3/24',
      '10.0.0.1/32',
      '0.0.0.0/0',
      '2001:db8::/32',
      '::1/128',
      '::/0',
    ]
    const illegal = ['10.0.0.0/33', '10.0.0.0/', '10.0.0.0/x', '2001:db8::/129', '::ffff:10.0.0.0/104']
    for (const host of [...legal, ...illegal])
      await stage.ask(host, createAcls, 3, { creations: [{ ...rule, host }] }, ({ results }) => ({
        errorCodes: results.map(({ errorCode }) => errorCode),
      }))
  },
}

const outOfTurn: Case = {
  name: 'requests before a login',
  async play(stage) {
    stage.user = null
    await stage.ask('before a login', metadata, 1, { topics: [] })
    await stage.ask('before a login', apiVersions, 0, {}, ({ errorCode }) => ({ errorCode }))
    await stage.ask('an unknown mechanism', saslHandshake, 1, { mechanism: 'OTHER' }, ({ errorCode }) => ({
      errorCode,
    }))
    await stage.ask('after it', metadata, 1, { topics: [] })
  },
}

export const SECURITY_CASES = [
  ...users,
  ...only(false, [...withoutRights, ...withoutLogins]),
  ...only(true, [...rules, networks, ...logins, outOfTurn]),
]
