// To the leader of a queue's schedule, about its keys.

import { KeyList, KeysAsked, KeyView, SetKeyBody } from 'dmq-wire/rest/key-schemas'
import Type from 'typebox'
import { toSchedule } from './to-schedule.ts'

export const listKeys = toSchedule('key-list', { asked: KeysAsked }, KeyList)

export const setKey = toSchedule(
  'key-set',
  { body: SetKeyBody },
  Type.Union([KeyView, Type.Literal('noRoom')]),
)
