// To the leader of a queue's schedule, about its keys.

import Type from 'typebox'
import { KeyList, KeysAsked, KeyView, SetKeyBody } from '../rest/key-schemas.ts'
import { toSchedule } from './to-schedule.ts'

export const listKeys = toSchedule('key-list', { asked: KeysAsked }, KeyList)

export const setKey = toSchedule(
  'key-set',
  { body: SetKeyBody },
  Type.Union([KeyView, Type.Literal('noRoom')]),
)
