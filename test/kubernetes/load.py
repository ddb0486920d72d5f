"""Writes the numbers from 0 on into each partition of a topic, and reads them back. It speaks the protocol of `foreign-client.ts`."""
import json
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

PARTITIONS = range(6)
SETTINGS = json.loads(sys.argv[1])
TOPIC = SETTINGS.pop("topic")
CLIENT = {"bootstrap.servers": sys.argv[2], "reconnect.backoff.max.ms": 1000, "log_level": 0, **SETTINGS}

producer = Producer({**CLIENT, "enable.idempotence": True, "message.timeout.ms": 0})
writer = None
is_writing = False
sent = 0
acknowledged = [0 for _ in PARTITIONS]
failures = set()
longest_wait = 0


def delivered(error, record):
    global longest_wait
    if error is not None:
        failures.add(str(error))
        return
    acknowledged[record.partition()] += 1
    longest_wait = max(longest_wait, record.latency())


def write():
    global sent
    while is_writing:
        for partition in PARTITIONS:
            producer.produce(TOPIC, str(sent), partition=partition, on_delivery=delivered)
        sent += 1
        time.sleep(0.1)
        producer.poll(0)
    producer.flush()


def write_and_report():
    """A fatal error of the producer ends this thread, which would look like a cluster that does not answer."""
    try:
        write()
    except Exception as error:
        failures.add(f"the writer has ended: {error!r}")


def start():
    global writer, is_writing
    is_writing = True
    writer = threading.Thread(target=write_and_report, daemon=True)
    writer.start()


def stop():
    global is_writing
    is_writing = False
    writer.join()
    return progress()


def progress():
    return {"sent": sent, "acknowledged": acknowledged, "failures": sorted(failures)}


def take_longest_wait():
    global longest_wait
    seconds, longest_wait = longest_wait, 0
    return seconds


def brokers():
    return sorted(f"{one.id} {one.host}:{one.port}" for one in producer.list_topics(TOPIC).brokers.values())


def read(topic):
    consumer = Consumer({**CLIENT, "group.id": "load", "enable.auto.commit": False, "enable.partition.eof": True})
    consumer.assign([TopicPartition(topic, partition, 0) for partition in PARTITIONS])
    numbers = [[] for _ in PARTITIONS]
    ended = set()
    while len(ended) < len(PARTITIONS):
        for record in consumer.consume(1000, 0.2):
            if record.error() is None:
                numbers[record.partition()].append(int(record.value()))
            elif record.error().code() == KafkaError._PARTITION_EOF:
                ended.add(record.partition())
    consumer.close()
    return numbers


abilities = {each.__name__: each for each in (start, stop, progress, take_longest_wait, brokers, read)}
for line in sys.stdin:
    call = json.loads(line)
    print(json.dumps({"result": abilities[call.pop("do")](**call)}), flush=True)
