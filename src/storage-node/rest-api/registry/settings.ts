import { DmqError } from 'dmq-wire/base/errors'
import type { BodyOf } from 'dmq-wire/rest/route'
import { LEVELS, MODES, type RegistryQuery } from '../../../shared/protocol/rest/registry-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { isDefaultContext } from '../../../shared/protocol/rest/subject-rights.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { quoted } from '../../../shared/schemas/schema.ts'
import { UNSUPPORTED_SETTINGS, unsupportedSettingsIn } from '../../registry/stored.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { isSet, subjectIn } from './parameters.ts'

/** A call for a subject, or without one for the whole registry. */
type SettingCall<Body = unknown> = Call<unknown, RegistryQuery, Body>

export const SETTINGS = [
  ...[routes.showRegistryConfig, routes.showSubjectConfig].map(route => storageEndpoint(route, showConfig)),
  ...[routes.setRegistryConfig, routes.setSubjectConfig].map(route => storageEndpoint(route, setConfig)),
  ...[routes.resetRegistryConfig, routes.resetSubjectConfig].map(route =>
    storageEndpoint(route, resetConfig),
  ),
  ...[routes.showRegistryMode, routes.showSubjectMode].map(route => storageEndpoint(route, showMode)),
  ...[routes.setRegistryMode, routes.setSubjectMode].map(route => storageEndpoint(route, setMode)),
  ...[routes.resetRegistryMode, routes.resetSubjectMode].map(route => storageEndpoint(route, resetMode)),
]

function scopeOf({ params }: SettingCall): string | null {
  const { subject } = params as { subject?: string }
  return subject === undefined || isDefaultContext(subject) ? null : subjectIn({ subject })
}

async function showConfig({ registry }: StorageContext, call: SettingCall) {
  const subject = scopeOf(call)
  const { subjects } = await registry.current()
  if (subject !== null && subjects.ownConfig(subject) === undefined && !isSet(call.query.defaultToGlobal))
    throw new DmqError(
      'NO_SUBJECT_CONFIG',
      `subject ${quoted(subject)} has no compatibility level of its own`,
    )
  // Tools compare this with what they have set, so a flag is shown also if it has its default.
  return {
    ...subjects.ownConfig(null),
    ...subjects.ownConfig(subject),
    compatibilityLevel: subjects.config(subject).compatibilityLevel,
  }
}

async function setConfig(
  { registry }: StorageContext,
  call: SettingCall<BodyOf<typeof routes.setSubjectConfig>>,
) {
  const { compatibility, normalize, validateNewSchemas } = call.body
  const [unsupported] = unsupportedSettingsIn(call.body)
  if (unsupported !== undefined)
    throw new DmqError(
      'INVALID_COMPATIBILITY_LEVEL',
      `${unsupported} is not supported; a config has compatibility, normalize and validateNewSchemas`,
    )
  const level = LEVELS.find(known => known === compatibility?.toUpperCase())
  const flags = {
    ...(normalize != null && { normalize }),
    ...(validateNewSchemas != null && { validateNewSchemas }),
  }
  const isEmpty = Object.keys(flags).length === 0 && !UNSUPPORTED_SETTINGS.some(name => name in call.body)
  if (level === undefined && (compatibility != null || isEmpty))
    throw new DmqError(
      'INVALID_COMPATIBILITY_LEVEL',
      `compatibility is ${quoted(compatibility)}; expected one of ${LEVELS.join(', ')}`,
    )
  await registry.change('setConfig', {
    subject: scopeOf(call),
    config: { ...(level && { compatibilityLevel: level }), ...flags },
  })
  return { ...(level && { compatibility: level }), ...flags }
}

async function resetConfig(context: StorageContext, call: SettingCall) {
  const before = await showConfig(context, call)
  await context.registry.change('setConfig', { subject: scopeOf(call), config: null })
  return before
}

async function showMode({ registry }: StorageContext, call: SettingCall) {
  const subject = scopeOf(call)
  const { subjects } = await registry.current()
  if (subject !== null && subjects.ownMode(subject) === undefined && !isSet(call.query.defaultToGlobal))
    throw new DmqError('NO_SUBJECT_MODE', `subject ${quoted(subject)} has no mode of its own`)
  return { mode: registry.readOnlyReason === null ? subjects.mode(subject) : 'READONLY' }
}

async function setMode({ registry }: StorageContext, call: SettingCall<{ mode?: string | null }>) {
  const mode = call.body.mode === null ? null : MODES.find(known => known === call.body.mode?.toUpperCase())
  if (mode === undefined)
    throw new DmqError(
      'INVALID_REGISTRY_MODE',
      `mode is ${quoted(call.body.mode)}; expected one of ${MODES.join(', ')}`,
    )
  await registry.change('setMode', { subject: scopeOf(call), mode, force: isSet(call.query.force) })
  return { mode }
}

async function resetMode(context: StorageContext, call: SettingCall) {
  const before = await showMode(context, call)
  await context.registry.change('setMode', { subject: scopeOf(call), mode: null, force: false })
  return before
}
