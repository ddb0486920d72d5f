import assert from 'node:assert/strict'
import { test } from 'node:test'
import { tlsPolicy } from '../../../../src/shared/io/tls/tls-policy.ts'

const policy = (tlsVersions: string | null, cipherSuites: string | null = null, isForNodes = false) =>
  tlsPolicy({ tlsVersions, cipherSuites }, isForNodes)
const versions = (...given: Parameters<typeof policy>) => {
  const { minVersion, maxVersion } = policy(...given)
  return `${minVersion} ${maxVersion}`
}

test('TLS: a version is on if it is enabled and has a suite; nodes always get 1.3', () => {
  assert.equal(versions(null), 'TLSv1.2 TLSv1.3')
  assert.equal(versions('TLSv1.3'), 'TLSv1.3 TLSv1.3')
  assert.equal(versions('TLSv1.2, TLSv1.1, TLSv1'), 'TLSv1.2 TLSv1.2')
  assert.equal(versions('TLSv1.2', null, true), 'TLSv1.2 TLSv1.3')
  assert.equal(versions(null, 'TLS_AES_256_GCM_SHA384'), 'TLSv1.3 TLSv1.3')
})

test("TLS: suites have Java's names or OpenSSL's", () => {
  const given = {
    TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: 'ECDHE-RSA-AES256-GCM-SHA384',
    TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-ECDSA-CHACHA20-POLY1305',
    TLS_DHE_RSA_WITH_AES_128_GCM_SHA256: 'DHE-RSA-AES128-GCM-SHA256',
    TLS_RSA_WITH_AES_128_CBC_SHA: 'AES128-SHA',
    TLS_CHACHA20_POLY1305_SHA256: 'TLS_CHACHA20_POLY1305_SHA256',
    'ECDHE-RSA-AES128-GCM-SHA256': 'ECDHE-RSA-AES128-GCM-SHA256',
  }
  assert.equal(policy(null, Object.keys(given).join()).ciphers, Object.values(given).join(':'))
})

test('TLS: what would do nothing, or let nobody in, is refused', () => {
  for (const given of ['TLSv1.1', 'TLSv1.3,SSLv3', 'tls1.3'])
    assert.throws(() => policy(given), /ssl.enabled.protocols: expected TLSv1.2, TLSv1.3 or both/)
  for (const given of ['HIGH', 'TLS_RSA_WITH_RC4_128_MD5', 'tls_aes_256_gcm_sha384'])
    assert.throws(() => policy(null, given), /ssl.cipher.suites: expected suites such as/)
  assert.throws(() => policy('TLSv1.3', 'AES128-SHA'), /has no suite for TLSv1.3/)
})
