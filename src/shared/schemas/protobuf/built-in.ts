import type { DescFile } from '@bufbuild/protobuf'
import * as wellKnown from '@bufbuild/protobuf/wkt'

const WELL_KNOWN: ReadonlyMap<string, DescFile> = new Map(
  Object.entries(wellKnown).flatMap(([name, file]) =>
    name.startsWith('file_') ? [[(file as DescFile).proto.name, file as DescFile]] : [],
  ),
)

/** Returns a message whose fields count from 1. `fields`: their types and names, between commas. */
function message(name: string, fields: string): string {
  return `message ${name} { ${fields
    .split(', ')
    .map((field, i) => `${field} = ${i + 1};`)
    .join(' ')} }`
}

function enumeration(name: string, values: string): string {
  return `enum ${name} { ${values
    .split(' ')
    .map((value, i) => `${value} = ${i};`)
    .join(' ')} }`
}

const imported = (name: string): string => `import "google/protobuf/${name}.proto";`
const all = (type: string, names: string): string => names.replace(/(\w+) ?/g, `${type} $1, `).slice(0, -2)

const GOOGLE_TYPES: Readonly<Record<string, string>> = {
  calendar_period: enumeration(
    'CalendarPeriod',
    'CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR',
  ),
  color:
    imported('wrappers') +
    message('Color', `${all('float', 'red green blue')}, google.protobuf.FloatValue alpha`),
  date: message('Date', all('int32', 'year month day')),
  datetime: `${imported('duration')}
    message DateTime {
      int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; int32 minutes = 5; int32 seconds = 6; int32 nanos = 7;
      oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
    }
    ${message('TimeZone', all('string', 'id version'))}`,
  dayofweek: enumeration(
    'DayOfWeek',
    'DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY',
  ),
  decimal: message('Decimal', 'string value'),
  expr: message('Expr', all('string', 'expression title description location')),
  fraction: message('Fraction', all('int64', 'numerator denominator')),
  interval:
    imported('timestamp') + message('Interval', all('google.protobuf.Timestamp', 'start_time end_time')),
  latlng: message('LatLng', all('double', 'latitude longitude')),
  localized_text: message('LocalizedText', all('string', 'text language_code')),
  money: message('Money', 'string currency_code, int64 units, int32 nanos'),
  month: enumeration(
    'Month',
    'MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER',
  ),
  phone_number: `message PhoneNumber {
      ${message('ShortCode', all('string', 'region_code number'))}
      oneof kind { string e164_number = 1; ShortCode short_code = 2; }
      string extension = 3;
    }`,
  postal_address: message(
    'PostalAddress',
    [
      'int32 revision',
      all(
        'string',
        'region_code language_code postal_code sorting_code administrative_area locality sublocality',
      ),
      all('repeated string', 'address_lines recipients'),
      'string organization',
    ].join(', '),
  ),
  quaternion: message('Quaternion', all('double', 'x y z w')),
  timeofday: message('TimeOfDay', all('int32', 'hours minutes seconds nanos')),
}

const META_OPTIONS = {
  File: 'file',
  Message: 'message',
  Field: 'field',
  Enum: 'enum',
  EnumValue: 'enum_value',
}

/** The files that Confluent's serializers import without registering them. Only their names and numbers matter. */
const TEXTS: ReadonlyMap<string, string> = new Map([
  ...Object.entries(GOOGLE_TYPES).map(
    ([name, text]) => [`google/type/${name}.proto`, `package google.type; ${text}`] as const,
  ),
  [
    'confluent/type/decimal.proto',
    `package confluent.type; ${message('Decimal', 'bytes value, uint32 precision, int32 scale')}`,
  ],
  ['confluent/types/decimal.proto', 'import public "confluent/type/decimal.proto";'],
  [
    'confluent/type/variant.proto',
    `package confluent.type; ${message('Variant', all('bytes', 'metadata value'))}`,
  ],
  [
    'confluent/meta.proto',
    `package confluent; ${imported('descriptor')}
    ${message('Meta', 'string doc, map<string,string> params, repeated string tags, repeated Rule rules')}
    ${message('Rule', all('string', 'name doc expr sql'))}
    ${Object.entries(META_OPTIONS)
      .map(([holder, name]) => `extend google.protobuf.${holder}Options { Meta ${name}_meta = 1088; }`)
      .join('\n')}`,
  ],
])

/** Returns a file that needs no reference, or its text. */
export function builtIn(path: string): DescFile | string | undefined {
  return WELL_KNOWN.get(path) ?? (TEXTS.has(path) ? `syntax = "proto3"; ${TEXTS.get(path)}` : undefined)
}
