import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeSet;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Apache Kafka's Java client, behind the protocol of `foreign-client.ts`. */
public class Client {
  static final ObjectMapper JSON = new ObjectMapper();
  static final Properties SERVERS = new Properties();

  static void logIn(Map<String, String> login) throws Exception {
    var mechanism = login.get("mechanism");
    SERVERS.put("ssl.truststore.type", "PEM");
    SERVERS.put("ssl.truststore.location", login.get("ca"));
    if (mechanism.equals("certificate")) {
      SERVERS.put("security.protocol", "SSL");
      SERVERS.put("ssl.keystore.type", "PEM");
      SERVERS.put("ssl.keystore.certificate.chain", Files.readString(Path.of(login.get("certificate"))));
      SERVERS.put("ssl.keystore.key", Files.readString(Path.of(login.get("key"))));
      return;
    }
    var security = "org.apache.kafka.common.security.";
    var module = mechanism.equals("PLAIN") ? "plain.Plain" : "scram.Scram";
    var jaas = "%s%sLoginModule required username=\"%s\" password=\"%s\";";
    SERVERS.put("security.protocol", "SASL_SSL");
    SERVERS.put("sasl.mechanism", mechanism);
    SERVERS.put("sasl.jaas.config", jaas.formatted(security, module, login.get("username"), login.get("password")));
    if (!mechanism.equals("OAUTHBEARER")) return;
    System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", login.get("tokenUrl"));
    SERVERS.put("sasl.jaas.config", security + "oauthbearer.OAuthBearerLoginModule required;");
    SERVERS.put("sasl.login.callback.handler.class", security + "oauthbearer.OAuthBearerLoginCallbackHandler");
    SERVERS.put("sasl.oauthbearer.token.endpoint.url", login.get("tokenUrl"));
    SERVERS.put("sasl.oauthbearer.client.credentials.client.id", login.get("username"));
    SERVERS.put("sasl.oauthbearer.client.credentials.client.secret", login.get("password"));
  }

  public static void main(String[] args) throws Exception {
    SERVERS.put("bootstrap.servers", args[0]);
    if (args.length > 1) logIn(JSON.readValue(args[1], new TypeReference<Map<String, String>>() {}));
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      try {
        say("result", answer(JSON.readTree(line)));
      } catch (Exception error) {
        say("failure", error.toString());
      }
    }
  }

  static synchronized void say(String kind, Object what) throws Exception {
    var event = JSON.createObjectNode();
    event.set(kind, JSON.valueToTree(what));
    System.out.println(event);
  }

  static Object answer(JsonNode call) throws Exception {
    switch (call.get("do").asText()) {
      case "write": return write(call);
      case "read": return read(call);
      case "join": return join(call);
      case "work": return work(call);
      default:
        try (var admin = Admin.create(SERVERS)) {
          return administer(admin, call);
        }
    }
  }

  static Object administer(Admin admin, JsonNode call) throws Exception {
    String topic = call.path("topic").asText();
    switch (call.get("do").asText()) {
      case "create":
        return admin.createTopics(List.of(new NewTopic(topic, call.get("partitions").asInt(), (short) 3))).all().get();
      case "topics":
        return admin.listTopics().names().get();
      case "configure":
        var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        String name = call.get("name").asText();
        var change = new AlterConfigOp(new ConfigEntry(name, call.get("value").asText()), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
        return admin.describeConfigs(List.of(resource)).all().get().get(resource).get(name).value();
      case "delete":
        return admin.deleteTopics(List.of(topic)).all().get();
      default:
        throw new IllegalArgumentException(call.toString());
    }
  }

  static Properties with(Map<String, ?> config) {
    var all = new Properties();
    all.putAll(SERVERS);
    config.forEach((name, value) -> all.put(name, value.toString()));
    return all;
  }

  static Object write(JsonNode call) throws Exception {
    var config = Map.of(
        "compression.type", call.get("codec").asText(),
        "acks", call.get("acks").asText(),
        "enable.idempotence", call.get("idempotent").asText(),
        "linger.ms", 50);
    try (var producer = new KafkaProducer<>(with(config), new StringSerializer(), new StringSerializer())) {
      var sent = new ArrayList<Future<?>>();
      for (JsonNode value : call.get("values"))
        sent.add(producer.send(new ProducerRecord<>(call.get("topic").asText(), 0, null, value.asText())));
      producer.flush();
      for (Future<?> one : sent) one.get();
    }
    return null;
  }

  static KafkaConsumer<String, String> consumer(Map<String, ?> config) {
    var all = with(config);
    all.put("enable.auto.commit", "false");
    all.put("auto.offset.reset", "earliest");
    return new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer());
  }

  static Object read(JsonNode call) {
    var partition = new TopicPartition(call.get("topic").asText(), 0);
    var values = new ArrayList<String>();
    try (var consumer = consumer(Map.of())) {
      consumer.assign(List.of(partition));
      long start = call.has("time")
          ? consumer.offsetsForTimes(Map.of(partition, call.get("time").asLong())).get(partition).offset()
          : call.path("offset").asLong(0);
      consumer.seek(partition, start);
      while (values.size() < call.get("count").asInt())
        for (var record : consumer.poll(Duration.ofMillis(500))) values.add(record.value());
    }
    return values;
  }

  /** Is a member of a group until SIGTERM: it commits each record after it has read it. */
  static Object join(JsonNode call) throws Exception {
    var consumer = consumer(JSON.convertValue(call.get("config"), new TypeReference<Map<String, Object>>() {}));
    var main = Thread.currentThread();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      consumer.wakeup();
      try {
        main.join();
      } catch (InterruptedException ignored) {
      }
    }));
    try (consumer) {
      consumer.subscribe(List.of(call.get("topic").asText()), new Owned());
      while (true) for (var record : consumer.poll(Duration.ofMillis(500))) take(consumer, record);
    } catch (WakeupException ended) {
      return null;
    }
  }

  static void take(KafkaConsumer<String, String> consumer, ConsumerRecord<String, String> record) throws Exception {
    say("read", record.value());
    var partition = new TopicPartition(record.topic(), record.partition());
    try {
      consumer.commitSync(Map.of(partition, new OffsetAndMetadata(record.offset() + 1)));
      say("committed", record.value());
    } catch (WakeupException ended) {
      throw ended;
    } catch (KafkaException error) {
      say("refused", error.toString());
    }
  }

  /** Takes records of a share group, one at a time, until it has accepted `count`. It releases each at its first delivery. */
  static Object work(JsonNode call) {
    var config = with(Map.of(
        "group.id", call.get("group").asText(),
        "share.acknowledgement.mode", "explicit",
        "share.acquire.mode", "record_limit",
        "max.poll.records", 1));
    var accepted = new ArrayList<String>();
    try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(call.get("topic").asText()));
      while (accepted.size() < call.get("count").asInt()) {
        for (var record : consumer.poll(Duration.ofMillis(500))) {
          boolean isFirst = record.deliveryCount().get() == 1;
          consumer.acknowledge(record, isFirst ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
          if (!isFirst) accepted.add(record.value());
        }
        for (var error : consumer.commitSync().values()) if (error.isPresent()) throw error.get();
      }
    }
    return accepted;
  }

  static class Owned implements ConsumerRebalanceListener {
    final TreeSet<Integer> partitions = new TreeSet<>();

    public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
      for (var one : assigned) partitions.add(one.partition());
      tell();
    }

    public void onPartitionsRevoked(Collection<TopicPartition> revoked) {
      for (var one : revoked) partitions.remove(one.partition());
      tell();
    }

    void tell() {
      try {
        say("owned", partitions);
      } catch (Exception error) {
        throw new IllegalStateException(error);
      }
    }
  }
}
