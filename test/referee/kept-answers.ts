import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib'
import type { Transcripts } from './play.ts'

/** Compressed, since every field of every answer is some megabytes. `npm run referee -- --show` prints them. */
const FILE = join(import.meta.dirname, 'kafka-answers.json.br')

/** Returns what Apache Kafka has answered to the written cases. */
export function keptAnswers(): Transcripts {
  return JSON.parse(brotliDecompressSync(readFileSync(FILE)).toString()) as Transcripts
}

export function keepAnswers(answers: Transcripts): void {
  writeFileSync(FILE, brotliCompressSync(JSON.stringify(answers)))
}
