import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { DmqError, remedied } from 'dmq-wire/base/errors'
import type { Needs } from 'dmq-wire/rest/needs'
import type { Caller, NodeKind, NodeName, Origin } from 'dmq-wire/security/caller'
import { anonymousAt, isPrivate, nodeAt, nodeText, plainAddress, REST } from 'dmq-wire/security/caller'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Sender } from '../../base/foreign-nodes.ts'
import { bodyOf, problemOf } from '../../http/problem.ts'
import type { OnClosing } from '../../io/closing.ts'
import { isEncrypted, peerOf } from '../../io/tls/peer.ts'
import { refuse } from '../../io/upgrade-refusal.ts'
import { namesNode, nodeUri } from '../../security/certificate-names.ts'
import { isOpen } from '../../security/mode.ts'
import { CLAIM_HEADER, parseClaim, senderOf } from '../../security/node-claim.ts'
import { LoginBusy, LoginRefused } from '../../security/scram.ts'
import type { Security } from '../../security/security.ts'
import type { SecurityTable } from '../../security/security-table.ts'
import { parseToken, tokenOf } from '../../security/tokens.ts'
import { behindProxies } from '../../security/trusted-proxies.ts'
import { USER_NAME_MAX } from '../../security/user.ts'
import { loginNeeded, requirePrivate } from './judge.ts'
import type { Guard } from './key-proof.ts'
import { readCookie } from './login-cookie.ts'

declare module 'fastify' {
  interface FastifyRequest {
    caller: Caller
    /** {@link Call.sender} */
    sender?: Sender
  }
  interface FastifyContextConfig {
    /** Absent for pages of the documentation, and where there is no such endpoint. */
    needs?: Needs
    mayBePassedOn?: boolean
    /** It reads or writes records or jobs. */
    usesRecords?: boolean
  }
}

/** A token may be a moment ahead of this node's metadata. */
const TOKEN_WAIT_MS = 2_000

export type CallersParts = Guard & {
  /** Resolves when this node has that version of the metadata, or the time is over. */
  readonly reached: (version: number, timeoutMs: number) => Promise<unknown>
  /** Name of the cookie that has a token. Left out: this node takes none. */
  readonly cookieName?: () => string
  readonly onClosing?: OnClosing | undefined
}

/** Finds the caller of every request before its body is read, and refuses those that lack what the mode requires. */
export function identifyCallers(app: FastifyInstance, parts: CallersParts): void {
  const { security } = parts
  app.decorateRequest('caller')
  app.decorateRequest('sender')
  app.addHook('onRequest', (request, reply, done) => {
    const admit = (caller: Caller): void => {
      request.caller = caller
      if (request.routeOptions.config.needs === 'nothing') return done()
      const lack = security.lackOf(caller)
      if (lack === 'tls' && mayBeSentOn(request))
        return void reply
          .status(308)
          .header('location', `https://${request.host}${request.url}`)
          .send(bodyOf(problemOf(tlsNeeded())))
      if (lack === 'login' && request.routeOptions.config.needs === 'tls') return done()
      if (lack !== null) return done(lack === 'tls' ? tlsNeeded() : loginNeeded())
      security.audit.served(caller)
      // These may wait, or go on for hours. Other requests may change the caller's own login, and must get their response.
      if (request.method === 'GET' || request.routeOptions.config.usesRecords)
        reply.raw.once(
          'close',
          security.serving(caller, () => cutOff(request.raw.socket, caller, parts.onClosing)),
        )
      done()
    }
    let caller: Caller | Promise<Caller>
    try {
      caller = callerOf(request, parts)
    } catch (error) {
      return done(error as Error)
    }
    if (caller instanceof Promise) caller.then(admit, done)
    else admit(caller)
  })
}

/** Resolves with the client that asks for a stream of calls. Throws what a request with its login would be refused with. */
export async function callerOfStream(raw: IncomingMessage, parts: CallersParts): Promise<Caller> {
  const { security } = parts
  const unauthenticated = anonymousAt(originOf(raw, security))
  const caller =
    security.lackOf(unauthenticated) === 'tls' ? unauthenticated : await clientOf(raw, unauthenticated, parts)
  const lack = security.lackOf(caller)
  if (lack !== null) throw lack === 'tls' ? tlsNeeded() : loginNeeded()
  return caller
}

function originOf({ socket, headers }: IncomingMessage, { trustedProxies }: Security): Origin {
  const origin = {
    listener: REST,
    address: plainAddress(socket.remoteAddress ?? ''),
    isEncrypted: isEncrypted(socket),
  }
  const forwardedFor = trustedProxies.length === 0 ? undefined : headers['x-forwarded-for']
  return forwardedFor === undefined ? origin : behindProxies(origin, `${forwardedFor}`, trustedProxies)
}

/** Browsers and curl go on with TLS. A client that has just shown its password to the network must hear of it. */
function mayBeSentOn({ headers }: FastifyRequest): boolean {
  return headers.authorization === undefined && headers[CLAIM_HEADER] === undefined
}

function tlsNeeded(): DmqError {
  const remedy = 'Use https://. A node needs --tls-dir.'
  return new DmqError('TLS_REQUIRED', ...remedied('this cluster requires TLS.', remedy))
}

function callerOf(request: FastifyRequest, parts: CallersParts): Caller | Promise<Caller> {
  const { security } = parts
  const { raw, headers } = request
  const origin = originOf(raw, security)
  const unauthenticated = anonymousAt(origin)
  if (security.lackOf(unauthenticated) === 'tls') return unauthenticated

  const claim = headers[CLAIM_HEADER]
  return typeof claim === 'string'
    ? ofNode(claim, request, origin, parts)
    : clientOf(raw, unauthenticated, parts, origin)
}

function clientOf(
  raw: IncomingMessage,
  unauthenticated: Caller,
  parts: CallersParts,
  origin = originOf(raw, parts.security),
): Caller | Promise<Caller> {
  const { security } = parts
  const { headers } = raw
  const [, scheme, credentials] = /^(basic|bearer) +(\S+)$/i.exec(headers.authorization ?? '') ?? []
  // A proxy before an open cluster may pass on a login of its own.
  const hasLogins =
    security.table.users.size > 0 ||
    (/^bearer$/i.test(scheme ?? '') && security.authenticator.takesBearers && !isOpen(security.mode))
  if (scheme !== undefined && hasLogins) {
    requirePrivate(unauthenticated)
    return scheme.toLowerCase() === 'basic'
      ? byPassword(credentials!, origin, parts)
      : byToken(credentials!, origin, parts)
  }

  const cookie = headers.cookie && parts.cookieName && readCookie(headers.cookie, parts.cookieName())
  // A browser goes on sending a cookie whose login is over. That is no attempt to get in.
  if (cookie && isPrivate(unauthenticated))
    return holderOf(cookie, origin, parts).catch(error => {
      if (!(error instanceof LoginRefused)) throw error
      return byCertificate(raw, unauthenticated, security)
    })
  return byCertificate(raw, unauthenticated, security)
}

function byCertificate(raw: IncomingMessage, unauthenticated: Caller, security: Security): Caller {
  const origin = originOf(raw, security)
  const peer = peerOf(raw.socket)
  const caller = peer && security.byCertificate(origin, peer)
  if (caller === null) return unauthenticated
  security.audit.loggedIn(caller)
  return caller
}

/** A node proves the cluster key. Where TLS is required, its certificate must name it too. */
function ofNode(
  header: string,
  incoming: FastifyRequest,
  origin: Origin,
  { security, key }: CallersParts,
): Caller {
  const { raw: request, routeOptions } = incoming
  const refused = (cause: string): DmqError => {
    security.audit.loginFailed(origin, 'node', null, cause)
    return new DmqError('UNAUTHENTICATED', `the node is refused: ${cause}`)
  }
  const claim = parseClaim(header, request.method!, request.url!, key)
  // As an outsider it would get users without their verifiers, and would refuse all their logins.
  if (claim === null && isOpen(security.mode) && security.table.users.size === 0) return anonymousAt(origin)
  if (claim === null) throw refused('it has another cluster key')

  const fault = certificateFault(security, request, claim.node)
  if (fault !== null) throw refused(fault)
  incoming.sender = senderOf(claim)
  const passedOn = claim.for
  if (passedOn === undefined) return nodeAt(origin, claim.node)
  if (claim.node.kind === 'storage' && (passedOn.mechanism === 'node' || !routeOptions.config.mayBePassedOn))
    throw refused('a storage node may not pass this on')
  return claim.node.kind === 'storage' ? { ...passedOn, via: `storage-${claim.node.id}` } : passedOn
}

function certificateFault({ mode }: Security, { socket }: IncomingMessage, node: NodeName): string | null {
  if (mode.tls !== 'required') return null
  const peer = peerOf(socket)
  if (peer === null) return 'this cluster requires TLS, and it shows no certificate. Start it with --tls-dir'
  return namesNode(peer, node.kind, node.id)
    ? null
    : `it says that it is ${nodeText(node)}, and its certificate does not name ${nodeUri(node)}`
}

/**
 * Judges a request for a stream between nodes by its certificate. The stream proves the cluster key by itself. Returns false if it was refused.
 * A stream without TLS ends when TLS comes to be required.
 */
export function admitsStream(
  security: Security,
  request: IncomingMessage,
  kind: NodeKind,
  onClosing: OnClosing,
): boolean {
  const { socket, headers } = request
  const node = {
    kind,
    id: Number.parseInt(String(headers[kind === 'metadata' ? 'dmq-node' : 'dmq-broker']), 10),
  }
  const origin = originOf(request, security)
  const fault = certificateFault(security, request, node)
  if (fault !== null) {
    security.audit.loginFailed(origin, 'node', null, fault)
    refuse(socket, `the node is refused: ${fault}`, 'UNAUTHENTICATED', 401)
    return false
  }
  const peer = peerOf(socket)
  const isProven = peer !== null && namesNode(peer, kind, node.id)
  const caller = nodeAt({ ...origin, isEncrypted: isProven }, node)
  socket.once(
    'close',
    security.serving(caller, () => cutOff(socket, caller, onClosing)),
  )
  return true
}

export function cutOff(socket: Socket, { principal, address }: Caller, onClosing?: OnClosing): void {
  const text = `${principal} would not get in any more: its user, its password, its token or the security mode has changed`
  onClosing?.({ reason: 'login', text }, address)
  socket.destroy()
}

/** Runs a login. A refusal goes to the log with its cause, and to the client late and as `refusal`. */
async function attempt(
  {
    origin,
    mechanism,
    name,
  }: { readonly origin: Origin; readonly mechanism: string; readonly name: string | null },
  { security, clock }: CallersParts,
  login: () => Promise<Caller>,
  refusal: () => DmqError,
): Promise<Caller> {
  const began = clock.monotonic()
  try {
    return await login()
  } catch (error) {
    if (!(error instanceof LoginRefused)) throw error
    await security.failed(origin, mechanism, name, error, began)
    throw error instanceof LoginBusy ? new DmqError('OVERLOADED', error.message) : refusal()
  }
}

async function byPassword(credentials: string, origin: Origin, parts: CallersParts): Promise<Caller> {
  const { security } = parts
  const { name, password } = basicParts(Buffer.from(credentials, 'base64').toString(), security.table)
  const caller = await attempt(
    { origin, mechanism: 'password', name },
    parts,
    () => security.authenticator.byPassword(origin, 'password', name, password),
    () => new DmqError('UNAUTHENTICATED', 'the user or the password is wrong', { login: 'wrong' }),
  )
  security.audit.loggedIn(caller)
  return caller
}

/** HTTP Basic ends the name at the first colon, but names such as `team:app` have one of their own. */
function basicParts(
  text: string,
  { users }: SecurityTable,
): { readonly name: string; readonly password: string } {
  const colons = Array.from(text.slice(0, USER_NAME_MAX + 1).matchAll(/:/g), ({ index }) => index)
  const at = colons.find(index => users.has(text.slice(0, index))) ?? colons[0]
  return at === undefined
    ? { name: '', password: '' }
    : { name: text.slice(0, at), password: text.slice(at + 1) }
}

/** Returns the caller that a token of ours stands for. Throws {@link LoginRefused}. */
async function holderOf(text: string, origin: Origin, { security, reached }: CallersParts): Promise<Caller> {
  const given = parseToken(text)
  if (given !== null) await reached(given.version, TOKEN_WAIT_MS)
  const token = given && tokenOf(security.table.users.get(given.name), given)
  if (token === null) throw new LoginRefused('the token is wrong, or not good any more')
  return security.authenticator.byToken(origin, given!.name, token)
}

async function byToken(text: string, origin: Origin, parts: CallersParts): Promise<Caller> {
  const { authenticator, audit } = parts.security
  const isOfIssuer = authenticator.takesBearers && !text.startsWith('dmq.')
  const caller = await attempt(
    { origin, mechanism: isOfIssuer ? 'issuer' : 'token', name: parseToken(text)?.name ?? null },
    parts,
    () => (isOfIssuer ? authenticator.byBearer(origin, 'issuer', text) : holderOf(text, origin, parts)),
    () =>
      new DmqError(
        'UNAUTHENTICATED',
        ...remedied('the token is wrong, or not good any more.', 'Log in again.', { login: 'over' }),
      ),
  )
  if (isOfIssuer) audit.loggedIn(caller)
  return caller
}
