"""Writes numbered records of 1 KB as fast as librdkafka can, and reads them back: flood.py SERVERS TOPIC COUNT.

The producer is not idempotent, so only the server keeps the order. Prints the count of records and of steps back as JSON.
"""
import json
import sys

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

servers, topic, count = sys.argv[1], sys.argv[2], int(sys.argv[3])
client = {"bootstrap.servers": servers, "log_level": 0}

# A request that is sent again may overtake others, so none is given up for its age.
patience = {"request.timeout.ms": 300_000, "socket.timeout.ms": 300_000, "message.timeout.ms": 0}
producer = Producer({**client, **patience, "queue.buffering.max.messages": count})
for number in range(count):
    producer.produce(topic, f"{number:<1000}", partition=0)
producer.flush()

consumer = Consumer({**client, "group.id": "flood", "enable.partition.eof": True})
consumer.assign([TopicPartition(topic, 0, 0)])
found, back, last = 0, 0, -1
while True:
    record = consumer.poll()
    if record.error() and record.error().code() == KafkaError._PARTITION_EOF:
        break
    if not record.error():
        number = int(record.value())
        found, back, last = found + 1, back + (number < last), number
print(json.dumps({"found": found, "back": back}))
