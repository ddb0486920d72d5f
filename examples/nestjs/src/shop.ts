// The only line that an application on Redis lacks. It must come before all that imports BullMQ.
import 'dmq-bullmq/register'
import 'reflect-metadata'
import { BullMQAdapter } from '@bull-board/api/bullMQAdapter'
import { ExpressAdapter } from '@bull-board/express'
import { BullBoardModule } from '@bull-board/nestjs'
import { BullModule } from '@nestjs/bullmq'
import { type INestApplication, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { BROKERS, Orders } from './orders.js'
import { Receipts } from './receipts.js'
import { Statements } from './statements.js'

type Settings = { brokers: string[]; port: number }

export async function startShop({ brokers, port }: Settings): Promise<INestApplication> {
  @Module({
    imports: [
      BullModule.forRoot({ connection: {} }),
      BullModule.registerQueue({ name: 'receipts' }),
      BullModule.registerQueue({ name: 'statements' }),
      BullModule.registerFlowProducer({ name: 'flows' }),
      BullBoardModule.forRoot({ route: '/queues', adapter: ExpressAdapter }),
      BullBoardModule.forFeature({ name: 'receipts', adapter: BullMQAdapter }),
      BullBoardModule.forFeature({ name: 'statements', adapter: BullMQAdapter }),
    ],
    providers: [Orders, Receipts, Statements, { provide: BROKERS, useValue: brokers }],
  })
  class Shop {}

  const app = await NestFactory.create(Shop, { logger: ['error', 'warn'] })
  await app.listen(port, '127.0.0.1')
  return app
}
