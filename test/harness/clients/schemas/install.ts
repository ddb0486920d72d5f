// Installs Java's Avro library into .dmq/. Needs Java 25 and Maven.
import { install } from '../../apache-kafka/kafka.ts'
import { AVRO_LIBRARY } from '../../schema-clients.ts'

install(AVRO_LIBRARY, [
  '<dependency><groupId>org.apache.avro</groupId><artifactId>avro</artifactId><version>1.12.1</version></dependency>',
])
