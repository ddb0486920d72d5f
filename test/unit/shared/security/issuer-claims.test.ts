import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseGroupRoles } from '../../../../src/shared/security/group-roles.ts'
import { domainFault, groupsText, missingGroupsFault } from '../../../../src/shared/security/issuer-claims.ts'

const rules = { userClaim: 'sub', groupsClaim: 'groups', groupRoles: parseGroupRoles('ops=admin') }

test('group roles: an LDAP name stays whole, and quotes keep any other name whole', () => {
  for (const [text, expected] of [
    [
      'CN=Platform,OU=Groups,DC=example=admin,analysts=viewer',
      { 'CN=Platform,OU=Groups,DC=example': ['admin'], analysts: ['viewer'] },
    ],
    [
      'a=viewer, cn=x, dc=y=admin,cn=z,dc=y=viewer,',
      { a: ['viewer'], 'cn=x, dc=y': ['admin'], 'cn=z,dc=y': ['viewer'] },
    ],
    ['CN=Ops\\, EU,DC=example=operator', { 'CN=Ops\\, EU,DC=example': ['operator'] }],
    ['"Sales, EMEA"=viewer, "gid=5,dc=x" = admin', { 'Sales, EMEA': ['viewer'], 'gid=5,dc=x': ['admin'] }],
    [
      'dc=admin,/team/ops=operator,CORP\\ops=viewer',
      { dc: ['admin'], '/team/ops': ['operator'], 'CORP\\ops': ['viewer'] },
    ],
    ['', {}],
  ] as const)
    assert.deepEqual(Object.fromEntries(parseGroupRoles(text)), expected, text)
})

test('group roles: what has two readings, or no role, is refused', () => {
  assert.throws(
    () => parseGroupRoles('CN=Ops,team=eu,DC=example=admin'),
    /may be one LDAP name, or several groups/,
  )
  assert.throws(() => parseGroupRoles('CN=Ops,DC=example'), /an LDAP name without a role/)
  assert.throws(() => parseGroupRoles('Sales, EMEA=viewer'), /got "Sales". Put a group with commas in quotes/)
})

test("groups that were left out: both of Entra ID's marks count, but only where groups give roles", () => {
  for (const mark of [{ _claim_names: { groups: 'src1' } }, { hasgroups: true }]) {
    assert.match(missingGroupsFault(mark, rules)!, /has left out the claim groups/)
    assert.equal(missingGroupsFault({ ...mark, groups: [] }, rules), null)
    assert.equal(missingGroupsFault(mark, { ...rules, groupsClaim: 'roles' }), null)
    assert.equal(missingGroupsFault(mark, { ...rules, groupRoles: new Map() }), null)
  }
})

test('the groups that have arrived are named, or else the claims that have', () => {
  assert.equal(groupsText({ groups: ['/ops', 'a, b'] }, rules), 'groups: "/ops", "a, b"')
  assert.equal(groupsText({ groups: [] }, rules), 'groups: none')
  assert.equal(groupsText({ sub: 'ada', roles: [] }, rules), 'no claim groups, only sub, roles')
  assert.equal(groupsText({ sub: 'ada' }, { ...rules, groupRoles: new Map() }), null)
  assert.match(groupsText({ groups: Array(200).fill('g'.repeat(36)) }, rules)!, /g" and 175 more$/)
})

test('allowed domains: take a verified address of exactly that domain, and at Google only its Workspace', () => {
  const faultOf = (claims: Record<string, unknown>) =>
    domainFault({ email_verified: true, ...claims }, ['example.org'])
  assert.equal(faultOf({ email: 'Ada@Example.ORG' }), null)
  for (const email of ['ada@notexample.org', 'ada@sub.example.org', 'ada@example.org.test', 'example.org'])
    assert.equal(faultOf({ email }), `the address is ${email}; expected example.org (oidc.allowed-domains)`)
  for (const isVerified of [false, undefined])
    assert.match(
      faultOf({ email: 'ada@example.org', email_verified: isVerified })!,
      /does not say that .* is verified/,
    )
  assert.match(faultOf({ hd: 'example.org' })!, /no claim email/)

  const atGoogle = { iss: 'https://accounts.google.com', email: 'ada@example.org' }
  assert.equal(faultOf({ ...atGoogle, hd: 'example.org' }), null)
  assert.match(faultOf(atGoogle)!, /of no Google Workspace/)
  assert.match(faultOf({ ...atGoogle, hd: 'other.test' })!, /of other.test/)
})
