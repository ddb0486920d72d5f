// Installs Apache Kafka with its tools into .dmq/, for tests and benchmarks that use it. Needs Java 25 and Maven.
import { installConnect, installKafka } from './kafka.ts'
import { installOldKafka } from './old-kafka.ts'

installKafka()
installConnect()
installOldKafka()
