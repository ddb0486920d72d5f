import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Caller } from 'dmq-wire/security/caller'
import { anonymousAt, userAt } from 'dmq-wire/security/caller'
import { ClusterKey } from '../../../../src/shared/io/cluster-key.ts'
import {
  nodesIn,
  parseCommonName,
  principalMapper,
} from '../../../../src/shared/security/certificate-names.ts'
import { parseClaim } from '../../../../src/shared/security/node-claim.ts'
import { credentialsOf, Passwords } from '../../../../src/shared/security/passwords.ts'
import { bearerMessage, plainMessage } from '../../../../src/shared/security/sasl-messages.ts'
import {
  isSameSecret,
  LoginRefused,
  ScramExchange,
  scramCredential,
} from '../../../../src/shared/security/scram.ts'
import { parseToken } from '../../../../src/shared/security/tokens.ts'
import fc from '../../../harness/fast-check.ts'
import { scramClient } from '../../../harness/kafka/sasl-client.ts'
import { ORIGIN, SecurityScene } from './scene.ts'

const MECHANISM = 'SCRAM-SHA-256'
const ADA = { mechanism: MECHANISM, username: 'a,d=a', password: 'right' }
const KNOWN = await scramCredential(MECHANISM, ADA.password)

function exchange(client: ReturnType<typeof scramClient>, credential = KNOWN): string {
  const server = new ScramExchange(MECHANISM, client.first, () => [credential])
  assert.equal(server.name, ADA.username)
  return server.finish(client.final(server.serverFirst))?.answer ?? 'wrong'
}

test('SCRAM lets the right password in, and proves that the server knows it', () => {
  const client = scramClient(ADA)
  assert.equal(exchange(client), client.expected)
  assert.equal(exchange(scramClient({ ...ADA, password: 'wrong' })), 'wrong')
})

test('a last message of SCRAM with another nonce is refused, and one that repeats its own in front is not', () => {
  assert.throws(() => exchange(scramClient(ADA, (_, own) => `${own}of-another-exchange`)), /another exchange/)
  assert.match(exchange(scramClient(ADA, (all, own) => own + all)), /^v=/)
})

test('nobody logs in to act as somebody else', () => {
  assert.throws(() => exchange(scramClient(ADA, undefined, 'n,a=admin,')), /another user/)
  assert.match(exchange(scramClient(ADA, undefined, 'n,a=a=2Cd=3Da,')), /^v=/)
  assert.throws(() => plainMessage(Buffer.from('admin\0ada\0right')), /another user/)
  assert.deepEqual(plainMessage(Buffer.from('ada\0ada\0right')), { name: 'ada', password: 'right' })
  for (const wrong of ['ada\0right', '\0ada\0right\0', '\0\0right', '\0ada\0'])
    assert.throws(() => plainMessage(Buffer.from(wrong)), LoginRefused)
})

test('SCRAM refuses delegation tokens, channel binding, and an equals sign that is no escape', () => {
  for (const first of [
    'n,,n=ada,r=x,tokenauth=true',
    'p=tls-unique,,n=ada,r=x',
    'n,,n=a=b,r=x',
    'n,,m=x,n=ada,r=x',
  ])
    assert.throws(() => new ScramExchange(MECHANISM, Buffer.from(first), () => [KNOWN]), LoginRefused, first)
})

test('secrets are compared by timingSafeEqual alone', () => {
  for (const file of globSync('src/{shared/security,storage-node/kafka-api/login,shared/rest/rights}/*.ts'))
    assert.doesNotMatch(
      readFileSync(file, 'utf8'),
      /\.equals\(|\.compare\(|(verifier|secret|password|proof|digest) [!=]==? (?!undefined|null|'')/i,
      file,
    )
  assert.deepEqual(
    [isSameSecret(Buffer.from('a'), Buffer.from('a')), isSameSecret(Buffer.from('a'), Buffer.from('ab'))],
    [true, false],
  )
})

test('a flood of wrong passwords for one user holds up the right one of another by one check', async () => {
  const passwords = new Passwords()
  const secretsOf = async () => [
    { version: 1, credentials: await credentialsOf('right', { forScram: true, isChosen: false }) },
  ]
  const [victim, other] = await Promise.all([secretsOf(), secretsOf()])
  let answered = 0
  const flood = Array.from({ length: 200 }, (_, i) =>
    passwords.matchScram(victim, `wrong ${i}`, 'here', 'victim').finally(() => ++answered),
  )
  assert.equal(await passwords.matchScram(other, 'right', 'here', 'other'), other[0])
  assert.ok(answered <= 2, `${answered} came first`)
  assert.deepEqual(new Set(await Promise.all(flood)), new Set([null]))
})

test('a thousand clients of one service that start at once all get in', async () => {
  const passwords = new Passwords()
  const secrets = [
    { version: 1, credentials: await credentialsOf('right', { forScram: false, isChosen: true }) },
  ]
  const match = (password: string) => passwords.matchScrypt(secrets, password, 'here', 'ada')
  const all = await Promise.all(Array.from({ length: 1_000 }, () => match('right')))
  assert.deepEqual([all.includes(null), await match('wrong')], [false, null])
})

test('an unknown user gets a salt of the usual form that stays the same', () => {
  const { authenticator } = new SecurityScene().security
  const saltOf = (name: string) =>
    /,s=([^,]*)/.exec(
      authenticator.beginScram(ORIGIN, MECHANISM, Buffer.from(`n,,n=${name},r=x`)).serverFirst,
    )![1]!
  const first = saltOf('a')
  assert.deepEqual(
    [saltOf('a') === first, saltOf('b') === first, first.length],
    [true, false, KNOWN.verifier.indexOf('.')],
  )
})

test('a connection ends within a second of a new password, a deleted user, an ended token, or a stricter mode', async () => {
  const scene = new SecurityScene()
  const ended: string[] = []
  const serve = (name: string, caller: Caller) => scene.security.serving(caller, () => ended.push(name))
  const credentials = { [MECHANISM]: KNOWN }
  for (const name of ['changed', 'deleted', 'promoted']) {
    scene.do({ type: 'ChangeUserCommand', name, action: 'create', credentials })
    serve(name, userAt(ORIGIN, name, MECHANISM))
  }
  const credentialsVersion = scene.security.versionOf('promoted')!
  scene.do({
    type: 'ChangeTokensCommand',
    name: 'promoted',
    add: { id: 't', expiresAt: 2 ** 50, verifier: '', credentialsVersion },
  })
  serve('token', { ...userAt(ORIGIN, 'promoted', 'token'), tokenId: 't' })
  serve('anonymous', anonymousAt(ORIGIN))
  serve('plain', userAt({ ...ORIGIN, isEncrypted: false }, 'promoted', MECHANISM))

  scene.do({ type: 'ChangeUserCommand', name: 'changed', action: 'change', credentials })
  scene.do({ type: 'ChangeUserCommand', name: 'deleted', action: 'delete' })
  scene.do({ type: 'ChangeUserCommand', name: 'promoted', action: 'change', addRoles: ['viewer'] })
  scene.do({ type: 'ChangeTokensCommand', name: 'promoted', remove: ['t'] })
  scene.set({ login: 'required' })
  scene.set({ tls: 'required' })
  await scene.clock.pass(999)
  assert.deepEqual(ended, ['changed', 'deleted', 'token', 'anonymous', 'plain'])
})

test('the names in a certificate cannot be forged by what a name holds', () => {
  assert.deepEqual(
    nodesIn({
      altNames:
        'DNS:a, URI:"x\\u002c URI:dmq://metadata/1", URI:dmq://storage/101, DNS:metadata-2.dmq.internal, URI:dmq://storage/01',
    }),
    [
      { kind: 'storage', id: 101 },
      { kind: 'metadata', id: 2 },
    ],
  )
  const subjects = [
    'O=shop\nCN=billing',
    'CN=a\\, b',
    'CN=a\nCN=admin',
    'O=x\\0ACN=admin',
    'CN=admin\\00x',
    'OU=a + CN=b',
    'O=a \\+ CN=admin',
  ]
  assert.deepEqual(subjects.map(parseCommonName), ['billing', 'a, b', null, null, null, 'b', null])
  assert.equal(principalMapper(null)({ subject: 'CN=admin', altNames: 'URI:dmq://storage/101' }), null)
})

test("Kafka's rules map a whole subject, the first that fits, and none is no user", () => {
  const userOf = principalMapper('RULE:^CN=(.*?),OU=apps.*$/$1/L, RULE:CN=(\\w+),OU=(\\w+)/$1@$2/')
  const of = (subject: string, map = userOf) => map({ subject, altNames: '' })
  assert.deepEqual(
    [of('O=x\nOU=apps\nCN=Billing'), of('OU=hr\nCN=ada'), of('O=x\nOU=hr\nCN=ada')],
    ['billing', 'ada@hr', null],
  )
  assert.equal(of('OU=hr\nCN=ada', principalMapper('DEFAULT')), 'CN=ada,OU=hr')
  assert.throws(() => principalMapper('CN=(.*)'), /expected RULE:/)
})

test('what a stranger can send is parsed or refused, and nothing else happens', async () => {
  const pieces = [
    'n,,',
    'y,',
    'a=',
    'n=',
    'r=',
    'c=biws',
    'p=',
    ',',
    '=',
    '=2C',
    '\0',
    '\x01',
    'auth=Bearer ',
    'dmq.',
    '.',
    '1',
    'ada',
    '"',
    '\\',
    'URI:',
    'dmq://storage/',
    ', ',
    'CN=',
    '\n',
    ' + ',
    'ü',
    '\ud800',
  ]
  const unit = fc.oneof(
    fc.constantFrom(...pieces),
    fc.constantFrom(...pieces),
    fc.string({ unit: 'binary', maxLength: 3 }),
  )
  const text = fc.tuple(
    fc.constantFrom('', 'n,,n=', 'n,,\x01auth=Bearer ', '\0', 'c=biws,r='),
    fc.array(unit, { maxLength: 12 }),
    fc.constantFrom(1, 1, 1, 2_000),
  )
  const key = new ClusterKey('k'.repeat(16))
  const mapper = principalMapper('RULE:CN=(.*)/$1/,DEFAULT')
  const parsed = new Set<string>()
  const parsers: Record<string, (text: string) => unknown> = {
    first: text => new ScramExchange(MECHANISM, Buffer.from(text), () => [KNOWN]),
    final: text =>
      assert.fail(
        new ScramExchange(MECHANISM, Buffer.from('n,,n=a,r=b'), () => [KNOWN]).finish(Buffer.from(text))
          ?.answer,
      ),
    plain: text => plainMessage(Buffer.from(text)),
    bearer: text => bearerMessage(Buffer.from(text)),
    token: text => assert.equal(parseToken(text), null),
    claim: text => assert.equal(parseClaim(text, 'GET', '/', key), null),
    names: text => [
      nodesIn({ altNames: text }),
      parseCommonName(text),
      mapper({ subject: text.slice(0, 500), altNames: '' }),
    ],
  }
  const property = fc.property(text, ([start, parts, times]) => {
    for (const [name, parse] of Object.entries(parsers))
      try {
        parse((start + parts.join('').repeat(times)).slice(0, 65_536))
        parsed.add(name)
      } catch (error) {
        if (!(error instanceof LoginRefused)) throw error
      }
  })
  await fc.assert(property, { seed: 1, numRuns: 3_000, examples: [[['n,,n=', ['ada', ',', 'r=', '1'], 1]]] })
  assert.deepEqual([...parsed].sort(), ['bearer', 'claim', 'first', 'names', 'plain', 'token'])
})
