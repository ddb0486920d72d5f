"""confluent-kafka (librdkafka), behind the protocol of `foreign-client.ts`."""
import signal
import sys
from uuid import uuid4

from confluent_kafka import AcknowledgeType, Consumer, KafkaException, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from json_lines import LOGIN, print_event, serve


def secured(mechanism, ca, certificate, key, username, password, tokenUrl, **_):
    tls = {"ssl.ca.location": ca}
    if mechanism == "certificate":
        return {**tls, "security.protocol": "SSL", "ssl.certificate.location": certificate, "ssl.key.location": key}
    sasl = {**tls, "security.protocol": "SASL_SSL", "sasl.mechanism": mechanism}
    if mechanism != "OAUTHBEARER":
        return {**sasl, "sasl.username": username, "sasl.password": password}
    oidc = {"method": "oidc", "client.id": username, "client.secret": password, "token.endpoint.url": tokenUrl}
    return {**sasl, **{f"sasl.oauthbearer.{name}": value for name, value in oidc.items()}}


SERVERS = {"bootstrap.servers": sys.argv[1], **(secured(**LOGIN) if LOGIN else {})}
ADMIN = AdminClient(SERVERS)


def done(futures):
    return [future.result() for future in futures.values()]


def create(topic, partitions):
    done(ADMIN.create_topics([NewTopic(topic, partitions, 3)]))


def topics():
    return list(ADMIN.list_topics(timeout=60).topics)


def configure(topic, name, value):
    change = ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)
    one = ConfigResource(ConfigResource.Type.TOPIC, topic, incremental_configs=[change])
    done(ADMIN.incremental_alter_configs([one]))
    return done(ADMIN.describe_configs([ConfigResource(ConfigResource.Type.TOPIC, topic)]))[0][name].value


def delete(topic):
    done(ADMIN.delete_topics([topic]))


def write(topic, values, codec, acks, idempotent):
    config = {"compression.type": codec, "acks": acks, "enable.idempotence": idempotent, "linger.ms": 50}
    failures = []
    producer = Producer({**SERVERS, **config})
    for value in values:
        producer.produce(topic, value, partition=0, on_delivery=lambda error, _: error and failures.append(error))
    producer.flush()
    if failures:
        raise KafkaException(failures[0])


def read(topic, count, offset=0, time=None):
    consumer = Consumer({**SERVERS, "group.id": str(uuid4()), "enable.auto.commit": False})
    start = TopicPartition(topic, 0, offset)
    if time is not None:
        [start] = consumer.offsets_for_times([TopicPartition(topic, 0, time)], timeout=60)
    consumer.assign([start])
    values = []
    while len(values) < count:
        record = consumer.poll(0.5)
        if record is not None and record.error() is None:
            values.append(record.value().decode())
    consumer.close()
    return values


def join(topic, config):
    """Is a member of a group until SIGTERM: it commits each record after it has read it."""
    is_over = False

    def end(*_):
        nonlocal is_over
        is_over = True

    signal.signal(signal.SIGTERM, end)
    owned = set()

    def assigned(_, partitions):
        owned.update(one.partition for one in partitions)
        print_event(owned=list(owned))

    def revoked(_, partitions):
        owned.difference_update(one.partition for one in partitions)
        print_event(owned=list(owned))

    consumer = Consumer({**SERVERS, "auto.offset.reset": "earliest", "enable.auto.commit": False, **config})
    consumer.subscribe([topic], on_assign=assigned, on_revoke=revoked, on_lost=revoked)
    while not is_over:
        record = consumer.poll(0.1)
        if record is None or record.error():
            continue
        value = record.value().decode()
        print_event(read=value)
        try:
            consumer.commit(record, asynchronous=False)
            print_event(committed=value)
        except KafkaException as error:
            print_event(refused=str(error))
    consumer.close()


def work(topic, group, count):
    """Takes records of a share group until it has accepted `count` or more. It releases each at its first delivery."""
    accepted = []
    config = {"group.id": group, "share.acknowledgement.mode": "explicit", "max.poll.records": 1}
    with ShareConsumer({**SERVERS, **config}) as consumer:
        consumer.subscribe([topic])
        while len(accepted) < count:
            for record in consumer.poll(0.5):
                if record.error():
                    raise KafkaException(record.error())
                is_first = record.delivery_count() == 1
                consumer.acknowledge(record, AcknowledgeType.RELEASE if is_first else AcknowledgeType.ACCEPT)
                if not is_first:
                    accepted.append(record.value().decode())
            for error in filter(None, consumer.commit_sync().values()):
                raise error
    return accepted


serve({each.__name__: each for each in (create, topics, configure, delete, write, read, join, work)})
