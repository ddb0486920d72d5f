// What the AWS CLI takes from its environment and its config file, where the SDK does otherwise.

import { homedir } from 'node:os'
import { join } from 'node:path'
import { NotText } from 'dmq-wire/base/decode-text'
import { messageOf } from 'dmq-wire/base/errors'
import { readTextFile } from 'dmq-wire/io/text-file'
import { BucketError } from './bucket.ts'

export type AwsSettings = {
  readonly profile: string | undefined
  /** Keys in the environment come before any profile. */
  readonly credentials: { accessKeyId: string; secretAccessKey: string; sessionToken?: string } | undefined
  readonly region: string | undefined
  /** `auto`: by host name at Amazon, and by path elsewhere, since other servers rarely have a host name for each bucket. */
  readonly addressing: 'auto' | 'path' | 'virtual'
  /** The issuers to trust in place of the system's. */
  readonly ca: Buffer | undefined
}

/** Throws {@link BucketError}. */
export function awsSettings(env: NodeJS.ProcessEnv = process.env): AwsSettings {
  const profile = env.AWS_PROFILE || env.AWS_DEFAULT_PROFILE || undefined
  const config = parseProfile(
    textIn(env.AWS_CONFIG_FILE || join(homedir(), '.aws', 'config')),
    profile ?? 'default',
  )
  const {
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_SESSION_TOKEN: sessionToken,
  } = env
  const addressing = config.get('s3.addressing_style') ?? 'auto'
  if (addressing !== 'auto' && addressing !== 'path' && addressing !== 'virtual')
    throw new BucketError(
      `addressing_style of the AWS config is ${JSON.stringify(addressing)}; expected auto, path or virtual`,
      'refused',
    )
  return {
    profile,
    credentials:
      accessKeyId && secretAccessKey
        ? { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) }
        : undefined,
    region: env.AWS_REGION || env.AWS_DEFAULT_REGION || config.get('region'),
    addressing,
    ca: bundleIn(env.AWS_CA_BUNDLE || config.get('ca_bundle')),
  }
}

function textIn(path: string): string {
  try {
    return readTextFile(path)
  } catch (error) {
    if (error instanceof NotText) throw new BucketError(`${path} cannot be read: ${error.message}`, 'refused')
    return ''
  }
}

/** A key without a value begins a block of indented ones, which get its name and a dot before theirs. */
function parseProfile(text: string, profile: string): Map<string, string> {
  const values = new Map<string, string>()
  let isOwn = false
  let block = ''
  for (const line of text.split(/[\r\n]+/)) {
    const section = /^\s*\[\s*(?:profile\s+)?["']?(.*?)["']?\s*\]/.exec(line)
    if (section !== null) [isOwn, block] = [section[1] === profile, '']
    const [, indent, key, value] = /^(\s*)([\w.-]+)\s*=(.*?)(?:\s[#;].*)?$/.exec(line) ?? []
    if (!isOwn || key === undefined) continue
    if (indent === '') block = ''
    if (value!.trim() === '') block = `${key}.`
    else values.set(`${block}${key}`.toLowerCase(), value!.trim())
  }
  return values
}

function bundleIn(path: string | undefined): Buffer | undefined {
  try {
    return path === undefined ? undefined : Buffer.from(readTextFile(path))
  } catch (error) {
    throw new BucketError(
      `cannot read the file of AWS_CA_BUNDLE or ca_bundle: ${messageOf(error)}`,
      'refused',
    )
  }
}
