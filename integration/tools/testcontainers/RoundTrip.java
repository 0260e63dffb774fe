import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts an image with each class of the Kafka module, and prints a record that went through each broker. */
public class RoundTrip {
    @SuppressWarnings("deprecation")
    public static void main(String[] args) throws Exception {
        var apache = DockerImageName.parse(args[0]).asCompatibleSubstituteFor("apache/kafka");
        var confluent = DockerImageName.parse(args[0]).asCompatibleSubstituteFor("confluentinc/cp-kafka");
        run("apache", new KafkaContainer(apache), c -> c.getBootstrapServers());
        run("confluent", new ConfluentKafkaContainer(confluent), c -> c.getBootstrapServers());
        run("zookeeper", new org.testcontainers.containers.KafkaContainer(confluent), c -> c.getBootstrapServers());
        run("kraft", new org.testcontainers.containers.KafkaContainer(confluent).withKraft(), c -> c.getBootstrapServers());
    }

    static <C extends GenericContainer<C>> void run(String value, C container, Function<C, String> address) throws Exception {
        try (container) {
            container.start();
            Map<String, Object> config =
                Map.of("bootstrap.servers", address.apply(container), "group.id", "g", "auto.offset.reset", "earliest");
            try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                 var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                producer.send(new ProducerRecord<>("t", value)).get();
                consumer.subscribe(List.of("t"));
                consumer.poll(Duration.ofMinutes(1)).forEach(record -> System.out.println(record.value()));
            }
        }
    }
}
