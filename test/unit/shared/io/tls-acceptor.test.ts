import assert from 'node:assert/strict'
import { Socket } from 'node:net'
import { mock, test } from 'node:test'
import type { Certificates } from 'dmq-wire/io/tls/certificates'
import { TlsAcceptor } from '../../../../src/shared/io/tls/tls-acceptor.ts'

const CROWD = 600
/** No client gets as far as to need one. */
const NO_CERTIFICATES = { current: { options: {} }, onReload() {} } as unknown as Certificates

test('TLS: unfinished handshakes are closed only if the server is full or their time is over, each with its reason', t => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const reasons: string[] = []
  const hasCapacity = mock.fn(() => true)
  const acceptor = new TlsAcceptor(
    {
      certificates: NO_CERTIFICATES,
      clientAuth: 'none',
      policy: {},
      takesPlain: false,
      hasCapacity,
      onClosing: ({ reason }) => reasons.push(reason),
    },
    () => {},
  )
  const [newcomer, ...crowd] = Array.from({ length: CROWD + 1 }, (_, value) =>
    Object.defineProperty(new Socket(), 'remotePort', { value }),
  )
  for (const socket of crowd) acceptor.take(socket)
  assert.equal(acceptor.unfinished, CROWD)

  hasCapacity.mock.mockImplementation(() => false)
  acceptor.take(newcomer!)
  assert.deepEqual([crowd[0]!.destroyed, reasons.splice(0)], [true, ['too_many']])

  t.mock.timers.tick(20_000)
  assert.deepEqual(reasons, Array(CROWD).fill('stalled'))
})
