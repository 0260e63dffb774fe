// Uses @kafkajs/confluent-schema-registry, with the arguments and lines of serializers.py: see registry_test.go.
'use strict'

const fs = require('fs')
const { Kafka, logLevel } = require('kafkajs')
const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')

const record = (name, ...fields) => JSON.stringify({ type: 'record', namespace: 'shop', name, fields })
const proto = 'syntax = "proto3"; package shop;'

// For each format: the key's schema, the name by which the value's schema references it, and the value's schema.
const schemas = {
  AVRO: [
    record('Money', { name: 'cents', type: 'int' }, { name: 'currency', type: 'string' }),
    'shop.Money',
    record(
      'Order',
      { name: 'note', type: ['null', 'string'] },
      { name: 'counts', type: { type: 'map', values: 'int' } },
      { name: 'total', type: 'shop.Money' },
    ),
  ],
  PROTOBUF: [
    `${proto} message Money { int32 cents = 1; string currency = 2; }`,
    'money.proto',
    `${proto} import "money.proto"; message Order { string note = 1; map<string, int32> counts = 2; Money total = 3; }`,
  ],
  JSON: [
    JSON.stringify({ $id: 'money.json', type: 'object', properties: { cents: { type: 'integer' } } }),
    'money.json',
    JSON.stringify({ type: 'object', properties: { total: { $ref: 'money.json' } } }),
  ],
}

async function produce(kafka, registry, records) {
  const producer = kafka.producer()
  await producer.connect()
  for (const { topic, key, value } of records) {
    const type = topic.split('-')[0].toUpperCase()
    const [money, name, order] = schemas[type]
    const references = [{ name, subject: `${topic}-key`, version: 1 }]
    const ofKey = await registry.register({ type, schema: money }, { subject: `${topic}-key` })
    const ofValue = await registry.register({ type, schema: order, references }, { subject: `${topic}-value` })
    const message = { key: await registry.encode(ofKey.id, key), value: await registry.encode(ofValue.id, value) }
    await producer.send({ topic, messages: [message] })
  }
  await producer.disconnect()
}

async function consume(kafka, registry, records) {
  const consumer = kafka.consumer({ groupId: 'serializers', maxWaitTimeInMs: 100 })
  await consumer.subscribe({ topics: [...new Set(records.map(({ topic }) => topic))], fromBeginning: true })
  const read = []
  await new Promise((resolve, reject) => {
    const eachMessage = async (one) => read.push(one) === records.length && resolve()
    consumer.run({ eachMessage }).catch(reject)
  })
  await consumer.disconnect()
  for (const { topic, message } of read) {
    const [key, value] = [await registry.decode(message.key), await registry.decode(message.value)]
    console.log(JSON.stringify({ topic, key, value }))
  }
}

const [verb, brokers, host] = process.argv.slice(2)
const lines = fs.readFileSync(0, 'utf8').trim().split('\n')
const run = { produce, consume }[verb]
run(
  new Kafka({ brokers: [brokers], logLevel: logLevel.NOTHING }),
  new SchemaRegistry({ host }),
  lines.map((line) => JSON.parse(line)),
)
