import { startShop } from './shop.js'

const app = await startShop({
  brokers: (process.env.KAFKA_BROKERS ?? 'localhost:19092').split(','),
  port: Number(process.env.PORT ?? 3000),
})
app.enableShutdownHooks()
console.log(`Bull Board is at ${await app.getUrl()}/queues`)
