import type { Socket } from 'node:net'
import type { NodeAddress } from 'dmq-wire/base/node-address'
import type { Certificates } from 'dmq-wire/io/tls/certificates'
import type { FastifyInstance } from 'fastify'
import { listen } from '../../shared/http/app.ts'
import type { OnClosing } from '../../shared/io/closing.ts'
import { connectionsMax } from '../../shared/io/descriptors.ts'
import { TlsAcceptor } from '../../shared/io/tls/tls-acceptor.ts'
import { type TlsChoice, tlsPolicy } from '../../shared/io/tls/tls-policy.ts'

type Parts = {
  readonly certificates: Certificates | null
  readonly options: TlsChoice & { readonly timeoutFactor?: number | null }
  readonly onClosing: OnClosing
}

/** Begins to serve REST. With certificates, one port takes HTTPS and HTTP: probes need no TLS, and the mode decides about the rest. */
export async function listenForRest(
  app: FastifyInstance,
  { host, port }: NodeAddress,
  { certificates, options, onClosing }: Parts,
): Promise<void> {
  if (certificates === null) return listen(app, host, port)

  const { server } = app
  const serving = server.listeners('connection') as ((socket: Socket) => void)[]
  const openMax = connectionsMax()
  let open = 0
  const acceptor = new TlsAcceptor(
    {
      certificates,
      policy: tlsPolicy(options, true),
      clientAuth: 'requested',
      takesPlain: true,
      onClosing,
      hasCapacity: () => open < openMax,
      timeoutFactor: options.timeoutFactor ?? 1,
    },
    socket => {
      for (const serve of serving) serve.call(server, socket)
    },
  )
  server.removeAllListeners('connection').on('connection', socket => {
    acceptor.take(socket)
    open += 1
    socket.once('close', () => {
      open -= 1
    })
  })
  app.addHook('preClose', async () => acceptor.close())
  return listen(app, host, port)
}
