import { LineSplitter } from '../../shared/base/line-splitter.ts'

/** Splits UTF-8 text at `\n` only. Other line separators, such as `\r`, may be part of a record. */
export async function* textLines(bytes: AsyncIterable<Buffer>): AsyncGenerator<string> {
  const splitter = new LineSplitter()
  for await (const chunk of bytes) yield* splitter.push(chunk).map(String)
  yield* splitter.end().map(String)
}
