"""Prints the values of all records that are committed in a topic."""
import sys

from confluent_kafka import Consumer, KafkaError, TopicPartition

servers, topic, partitions = sys.argv[1], sys.argv[2], int(sys.argv[3])
config = {"isolation.level": "read_committed", "auto.offset.reset": "earliest", "enable.partition.eof": True}
consumer = Consumer({"bootstrap.servers": servers, "group.id": "reader", **config})
consumer.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
ended = set()
while len(ended) < partitions:
    record = consumer.poll()
    if not record.error():
        print(record.value().decode())
    elif record.error().code() == KafkaError._PARTITION_EOF:
        ended.add(record.partition())
