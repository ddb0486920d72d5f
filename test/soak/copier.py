"""Copies records from a topic into another one in transactions, as a member of a group. Prints what fails, and what is lost."""
import json
import signal
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

group, name, source, target, latest, servers = sys.argv[1:]
client = {"bootstrap.servers": servers, "log_level": 0}
reader = {**client, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
# A process that takes the place of another one is the same member, for whose session nobody waits.
member = {"group.instance.id": name, "session.timeout.ms": 6000, "heartbeat.interval.ms": 500}
# librdkafka may wait for ever for a coordinator that was killed (its issues 5456 and 5511). The signal ends this process, and another one begins.
SECONDS_MAX = 10
# A multiple of the source's partitions, so that the numbers of each key come in order.
KEYS = 30
ABORT_EVERY = 5


def print_event(**event):
    print(json.dumps(event), flush=True)


def patiently(attempt):
    """Its result, however often it fails before."""
    while True:
        try:
            return attempt()
        except KafkaException as error:
            print_event(failed=str(error))


def new_producer():
    """What the one before has left open is aborted."""
    producer = Producer({**client, "transactional.id": name})
    producer.init_transactions()
    return producer


def joined(*_):
    """Offsets are committed as the member that was given these partitions: another one may have them by then."""
    global membership
    membership = consumer.consumer_group_metadata()


def copy(records):
    producer.begin_transaction()
    for record in records:
        producer.produce(target, record.value(), record.key())
        # The padding makes segments fill.
        producer.produce(latest, record.value(), str(int(record.value()) % KEYS), headers={"padding": " " * 10_000})
    ends = {(record.topic(), record.partition()): record.offset() + 1 for record in records}
    producer.send_offsets_to_transaction([TopicPartition(*place, end) for place, end in ends.items()], membership)
    producer.commit_transaction()


def abort():
    """Writes a record that nobody may see."""
    producer.begin_transaction()
    producer.produce(latest, "-1", str(count % KEYS))
    producer.flush()
    producer.abort_transaction()


def commit(count):
    """Offsets of a group without members: each is there when the next one is committed."""
    [found] = patiently(lambda: counter.committed([TopicPartition(source, 0)]))
    if count > 1 and found.offset != count - 1:
        print_event(lost=f"{name} committed offset {count - 1}, and {found.offset} is there")
    patiently(lambda: counter.commit(offsets=[TopicPartition(source, 0, count)], asynchronous=False))


producer = patiently(new_producer)
counter = Consumer({**reader, "group.id": f"counter of {name}"})
consumer = Consumer({**reader, **member, "group.id": group})
consumer.subscribe([source], on_assign=joined)
count = 0
while True:
    signal.alarm(SECONDS_MAX)
    found = consumer.consume(100, 0.2)
    if any(record.error() and record.error().code() == KafkaError._FATAL for record in found):
        # Without an answer for a whole session librdkafka forgets its member id, and is fenced by it.
        sys.exit()
    records = [record for record in found if not record.error()]
    if not records:
        continue
    try:
        if count % ABORT_EVERY == 0:
            abort()
        copy(records)
    except KafkaException as error:
        print_event(failed=str(error))
        producer = patiently(new_producer)
        # It goes on from what the group has committed.
        consumer.assign(consumer.assignment())
    count += 1
    commit(count)
