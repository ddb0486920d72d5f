const { env } = process

/** The addresses of DMQ are by default those of its `npm start`. */
export const config = {
  databaseUrl: env.DATABASE_URL ?? 'postgres://localhost/shop',
  dmqUrl: env.DMQ_URL ?? 'http://localhost:9091',
  kafkaBrokers: (env.KAFKA_BROKERS ?? 'localhost:19092,localhost:19093,localhost:19094').split(','),
  partnersUrl: env.PARTNERS_URL ?? 'http://localhost:3001',
  host: env.HOST ?? '127.0.0.1',
  port: Number(env.PORT ?? 3000),
  /** For how long a relay that hangs keeps its events from the other relays. */
  relayLockMs: Number(env.RELAY_LOCK_MS ?? 30_000),
}
