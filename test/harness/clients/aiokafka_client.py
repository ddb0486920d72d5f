"""aiokafka, behind the protocol of `foreign-client.ts`."""
import asyncio
import signal
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener, TopicPartition
from aiokafka.abc import AbstractTokenProvider
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType
from aiokafka.errors import KafkaError
from aiokafka.helpers import create_ssl_context

from json_lines import LOGIN, print_event, serve


class Tokens(AbstractTokenProvider):
    async def token(self):
        return LOGIN["token"]


def secured(mechanism, ca, certificate, key, username, password, **_):
    if mechanism == "certificate":
        return {"security_protocol": "SSL", "ssl_context": create_ssl_context(cafile=ca, certfile=certificate, keyfile=key)}
    return {
        "security_protocol": "SASL_SSL",
        "ssl_context": create_ssl_context(cafile=ca),
        "sasl_mechanism": mechanism,
        "sasl_plain_username": username,
        "sasl_plain_password": password,
        "sasl_oauth_token_provider": Tokens(),
    }


SERVERS = {"bootstrap_servers": sys.argv[1], **(secured(**LOGIN) if LOGIN else {})}


def at_once(ability):
    """Runs each call in an event loop of its own."""
    return lambda **call: asyncio.run(ability(**call))


async def as_admin(work):
    admin = AIOKafkaAdminClient(**SERVERS)
    await admin.start()
    try:
        return await work(admin)
    finally:
        await admin.close()


async def create(topic, partitions):
    await as_admin(lambda admin: admin.create_topics([NewTopic(topic, partitions, 3)]))


async def topics():
    return await as_admin(lambda admin: admin.list_topics())


async def configure(topic, name, value):
    async def change(admin):
        await admin.alter_configs([ConfigResource(ConfigResourceType.TOPIC, topic, {name: value})])
        [answer] = await admin.describe_configs([ConfigResource(ConfigResourceType.TOPIC, topic, {name: None})])
        return answer.resources[0][4][0][1]

    return await as_admin(change)


async def delete(topic):
    await as_admin(lambda admin: admin.delete_topics([topic]))


async def write(topic, values, codec, acks, idempotent):
    producer = AIOKafkaProducer(
        **SERVERS,
        compression_type=None if codec == "none" else codec,
        acks=acks if acks == "all" else int(acks),
        enable_idempotence=idempotent,
        linger_ms=50,
    )
    await producer.start()
    sent = [await producer.send(topic, value.encode(), partition=0) for value in values]
    await asyncio.gather(*sent)
    await producer.stop()


async def read(topic, count, offset=0, time=None):
    partition = TopicPartition(topic, 0)
    consumer = AIOKafkaConsumer(**SERVERS)
    await consumer.start()
    consumer.assign([partition])
    if time is not None:
        offset = (await consumer.offsets_for_times({partition: time}))[partition].offset
    consumer.seek(partition, offset)
    values = [(await consumer.getone()).value.decode() for _ in range(count)]
    await consumer.stop()
    return values


async def join(topic, config):
    """Is a member of a group until SIGTERM: it commits each record after it has read it."""
    consumer = AIOKafkaConsumer(
        **SERVERS,
        group_id=config["group.id"],
        session_timeout_ms=config["session.timeout.ms"],
        heartbeat_interval_ms=config["heartbeat.interval.ms"],
        auto_offset_reset="earliest",
        enable_auto_commit=False,
    )

    # aiokafka repeats a commit with the generation of that moment, also if the partition has another owner by then.
    committing = asyncio.Lock()

    class Owned(ConsumerRebalanceListener):
        async def on_partitions_revoked(self, revoked):
            async with committing:
                print_event(owned=[])

        def on_partitions_assigned(self, assigned):
            print_event(owned=[one.partition for one in assigned])

    async def take():
        async for record in consumer:
            value = record.value.decode()
            print_event(read=value)
            try:
                async with committing:
                    await consumer.commit({TopicPartition(topic, record.partition): record.offset + 1})
                print_event(committed=value)
            except KafkaError as error:
                print_event(refused=repr(error))

    consumer.subscribe([topic], listener=Owned())
    await consumer.start()
    taking = asyncio.create_task(take())
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, taking.cancel)
    await asyncio.wait([taking])
    await consumer.stop()


serve({each.__name__: at_once(each) for each in (create, topics, configure, delete, write, read, join)})
