"""Writes numbers with librdkafka until its input ends: pipelined-writer.py SERVERS TOPIC FIRST STEP.

Prints a line of JSON for each number that is acknowledged or given up.
"""
import json
import select
import sys
from itertools import count

from confluent_kafka import Producer

SERVERS, TOPIC, FIRST, STEP = sys.argv[1:]
UNDER_WAY_MAX = 500
PAUSE_SECONDS = 0.004

# Small batches, so that five of them are under way whenever an answer is late. Nothing is given up for its age.
producer = Producer({
    "bootstrap.servers": SERVERS,
    "enable.idempotence": True,
    "batch.num.messages": 3,
    "message.timeout.ms": 0,
    "topic.metadata.refresh.interval.ms": 2000,
    "reconnect.backoff.max.ms": 500,
    "log_level": 0,
})


def delivered(error, record):
    outcome = {"partition": record.partition()} if error is None else {"failure": str(error)}
    print(json.dumps({"number": int(record.value()), **outcome}), flush=True)


numbers = count(int(FIRST), int(STEP))
while not select.select([sys.stdin], [], [], PAUSE_SECONDS)[0]:
    producer.poll(0)
    if len(producer) < UNDER_WAY_MAX:
        text = str(next(numbers))
        producer.produce(TOPIC, text, key=text, on_delivery=delivered)
producer.flush()
