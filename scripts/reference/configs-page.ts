import { configRows } from './config-rows.ts'

/** Returns the page of configs with the present rows in its generated tables. The text around them is written by hand. */
export function withConfigTables(page: string): string {
  const { ofTopics, withoutEffect, ofBrokers, ofShareGroups } = configRows()
  // Of several tables with one head, the first is the generated one.
  const byHead = {
    '| config | default | name for all brokers | meaning |': ofTopics,
    '| config | why |': withoutEffect,
    '| config | default | meaning |': ofBrokers,
    '| config | default | values | meaning |': ofShareGroups,
  }
  return Object.entries(byHead).reduce((text, [head, rows]) => {
    const at = text.indexOf(`${head}\n`)
    if (at < 0) throw new Error(`the page of configs has no table that begins with ${head}`)
    return text.slice(0, at) + text.slice(at).replace(/^(.*\n.*\n)(\|.*\n)*/, (_, top: string) => top + rows)
  }, page)
}
