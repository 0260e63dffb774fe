// Visits a secured node with kafkajs: see visits_test.go.
'use strict'

const fs = require('fs')
const { setTimeout: sleep } = require('timers/promises')
const { Kafka, logLevel } = require('kafkajs')

const fetchBytes = 10_000

function open(visit) {
  const identity = visit.mechanism ? undefined : fs.readFileSync(visit.identity)
  return new Kafka({
    brokers: [visit.broker],
    logLevel: logLevel.NOTHING,
    connectionTimeout: visit.patience,
    retry: { retries: 2, initialRetryTime: 50 },
    // The default is longer than a brief session, so it would log in before each request.
    reauthenticationThreshold: 1000,
    ssl: { ca: fs.readFileSync(visit.ca), key: identity, cert: identity },
    sasl: identity ? undefined : {
      mechanism: visit.mechanism.toLowerCase(),
      username: visit.user,
      password: visit.secret,
      oauthBearerProvider: async () => ({ value: visit.secret }),
    },
  })
}

async function write(kafka, visit) {
  const producer = kafka.producer()
  try {
    await producer.connect()
    for (let i = 0; i < visit.write; i++) {
      await producer.send({ topic: visit.topic, messages: [{ key: String(i), value: 'v', partition: 0 }] })
      await sleep(visit.pause)
    }
  } finally {
    await producer.disconnect()
  }
}

async function read(kafka, visit) {
  const consumer = kafka.consumer({
    groupId: visit.topic, maxBytesPerPartition: fetchBytes, maxWaitTimeInMs: 50, retry: { retries: 10 },
  })
  try {
    await consumer.connect()
    await consumer.subscribe({ topic: visit.topic, fromBeginning: true })
    return await new Promise((resolve, reject) => {
      const keys = []
      const eachMessage = async ({ message }) => {
        if (keys.push(String(message.key)) === visit.read) resolve(keys)
      }
      consumer.on(consumer.events.CRASH, event => reject(event.payload.error))
      consumer.run({ eachMessage }).catch(reject)
    })
  } finally {
    await consumer.disconnect()
  }
}

async function main() {
  for (const visit of JSON.parse(fs.readFileSync(0))) {
    const kafka = open(visit)
    try {
      await write(kafka, visit)
      console.log(JSON.stringify({ keys: await read(kafka, visit) }))
    } catch (error) {
      console.log(JSON.stringify({ error: String(error) }))
    }
  }
  process.exit(0) // a refused login leaves timers behind
}

main()
