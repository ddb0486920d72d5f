// What the errors of the SDK mean. A proxy before the server may send any status, so only an error code of S3 proves anything.

import { messageOf } from 'dmq-wire/base/errors'
import { isUntrusted } from 'dmq-wire/base/network-errors'
import { BucketError, type Trouble } from './bucket.ts'

type Failure = Error & {
  readonly code?: string
  /** From the body of the response. */
  readonly Code?: string
  readonly Region?: string
  readonly $metadata?: { readonly httpStatusCode?: number }
  readonly $response?: { readonly statusCode?: number; readonly headers?: Readonly<Record<string, string>> }
}

/** A response that claims success, and lacks what every server of S3 sends. */
export class ForeignResponse extends Error {}

const PASSING_CODES =
  /^(RequestTimeout|RequestTimeTooSkewed|BadDigest|IncompleteBody|ExpiredToken|TimeoutError)$/
const CREDENTIAL_CODES =
  /^(AccessDenied|CredentialsProviderError|ExpiredToken|InvalidAccessKeyId|InvalidToken|SignatureDoesNotMatch|TokenRefreshRequired)$/
const NETWORK_CODES = /^(E(?!RR_)[A-Z_]+|ERR_STREAM_PREMATURE_CLOSE)$/

const ACCESS =
  'The credentials need s3:ListBucket and s3:GetObject; to write, also s3:PutObject and s3:DeleteObject'
const CREDENTIALS = 'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE'
const REGION = 'Set AWS_REGION to the region of the bucket'
const FULL =
  'The bucket is full: raise its quota, or keep fewer records (--keep of dmq copy, retention.ms of a tiered topic)'
const BY_HOST =
  'This server wants the bucket in the host name. Run: aws configure set s3.addressing_style virtual'
const REMEDIES: Readonly<Record<string, string>> = {
  AccessDenied: ACCESS,
  AuthorizationHeaderMalformed: REGION,
  CredentialsProviderError: CREDENTIALS,
  ExpiredToken: 'Get new credentials',
  InvalidAccessKeyId: CREDENTIALS,
  InvalidObjectState:
    'It is in an archive class, and not damaged. To read it, bring it back with aws s3api restore-object',
  NoSuchBucket: 'Create the bucket first, or check its name and the endpoint',
  PathStyleDomainForbidden: BY_HOST,
  PermanentRedirect: REGION,
  QuotaExceeded: FULL,
  RequestTimeTooSkewed: "Set this machine's clock",
  SecondLevelDomainForbidden: BY_HOST,
  SignatureDoesNotMatch: CREDENTIALS,
  XMinioStorageFull: FULL,
}

export function statusOf(error: unknown): number | undefined {
  const { $metadata, $response } = error as Failure
  return $metadata?.httpStatusCode ?? $response?.statusCode
}

export function isAbsent(error: unknown): boolean {
  return (error as Failure).Code === 'NoSuchKey'
}

export function isAboutCredentials(error: unknown): boolean {
  return CREDENTIAL_CODES.test((error as Failure).name)
}

/** Returns the region of the bucket, if the refusal names it. */
export function regionIn(error: unknown): string | undefined {
  const { $response, Region } = error as Failure
  const region = [301, 307, 400].includes(statusOf(error)!)
    ? ($response?.headers?.['x-amz-bucket-region'] ?? Region)
    : undefined
  // It becomes a part of a host name.
  return /^[a-z0-9-]{1,63}$/.test(region ?? '') ? region : undefined
}

/** `what`: such as `read s3://bucket/key`. */
export function bucketErrorOf(what: string, error: unknown): BucketError {
  const { name, code = '', Code } = error as Failure
  const status = statusOf(error)
  const named = (cause: string, remedy: string | undefined, trouble: Trouble): BucketError =>
    new BucketError(`cannot ${what}: ${cause.replace(/\.$/, '')}${remedy ? `. ${remedy}` : ''}`, trouble)
  // 409: two conditional writes of a key have met.
  const isBusy = status !== undefined && (status >= 500 || [408, 409, 429].includes(status))

  if (error instanceof ForeignResponse || (status !== undefined && Code === undefined)) {
    const cause = status === undefined ? messageOf(error) : `the response ${status} has no error code of S3`
    const remedy =
      status === 413
        ? 'Raise the limit for bodies of the proxy before the server'
        : 'A proxy may have sent it, or the endpoint is not a server of S3'
    // Ingress controllers send a page of 404 while their server restarts.
    return named(
      cause,
      remedy,
      isBusy || status === undefined || status < 300 || status === 404 ? 'passing' : 'refused',
    )
  }
  const cause = `${name === 'Error' ? '' : `${name}: `}${messageOf(error) || code}`
  if (isUntrusted(error))
    return named(cause, "Set AWS_CA_BUNDLE to the file of the server's authority", 'refused')
  if (name === 'InvalidObjectState') return named(cause, REMEDIES[name], 'archived')
  const mayPass = isBusy || PASSING_CODES.test(name) || NETWORK_CODES.test(code)
  return named(cause, REMEDIES[name], mayPass ? 'passing' : 'refused')
}
