import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Visits a secured node with Kafka's clients: see visits_test.go. Its argument is a folder for tokens. */
public final class Visits {
    private static final String SECURITY = "org.apache.kafka.common.security.";
    private static final int FETCH_BYTES = 10_000;

    record Visit(String broker, String topic, String ca, String identity, String mechanism, String user, String secret,
            int write, int read, long pause, long patience) {}

    public static void main(String[] args) throws Exception {
        var json = new ObjectMapper();
        for (Visit visit : json.readValue(System.in, Visit[].class)) {
            Map<String, Object> outcome;
            try {
                var settings = settings(visit, Path.of(args[0]));
                write(visit, new HashMap<>(settings));
                outcome = Map.of("keys", read(visit, settings));
            } catch (ExecutionException | KafkaException | TimeoutException e) {
                outcome = Map.of("error", e + ", caused by " + e.getCause());
            }
            System.out.println(json.writeValueAsString(outcome));
        }
    }

    private static Map<String, Object> settings(Visit visit, Path tokens) throws IOException {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", visit.broker, "metric.reporters", "",
                "ssl.truststore.type", "PEM", "ssl.truststore.location", visit.ca));
        if (visit.mechanism.isEmpty()) {
            settings.putAll(Map.of(
                    "security.protocol", "SSL", "ssl.keystore.type", "PEM", "ssl.keystore.location", visit.identity));
            return settings;
        }
        settings.putAll(Map.of("security.protocol", "SASL_SSL", "sasl.mechanism", visit.mechanism));
        if (visit.mechanism.equals("OAUTHBEARER")) {
            String url = "file:" + Files.writeString(tokens.resolve(visit.topic), visit.secret);
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
            settings.putAll(Map.of("sasl.oauthbearer.token.endpoint.url", url,
                    "sasl.login.callback.handler.class", SECURITY + "oauthbearer.OAuthBearerLoginCallbackHandler",
                    "sasl.jaas.config", SECURITY + "oauthbearer.OAuthBearerLoginModule required;"));
            return settings;
        }
        String module = visit.mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
        settings.put("sasl.jaas.config",
                SECURITY + module + " required username=\"%s\" password=\"%s\";".formatted(visit.user, visit.secret));
        return settings;
    }

    private static void write(Visit visit, Map<String, Object> settings)
            throws ExecutionException, InterruptedException {
        settings.put("max.block.ms", visit.patience);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < visit.write; i++) {
                producer.send(new ProducerRecord<>(visit.topic, 0, Integer.toString(i), "v")).get();
                Thread.sleep(visit.pause);
            }
        }
    }

    private static List<String> read(Visit visit, Map<String, Object> settings) throws TimeoutException {
        settings.putAll(Map.of(
                "max.partition.fetch.bytes", FETCH_BYTES, "fetch.max.wait.ms", 50, "auto.offset.reset", "earliest"));
        var keys = new ArrayList<String>();
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(new TopicPartition(visit.topic, 0)));
            while (keys.size() < visit.read) {
                var records = consumer.poll(Duration.ofMillis(visit.patience));
                if (records.isEmpty()) {
                    throw new TimeoutException("nothing comes after " + keys);
                }
                records.forEach(record -> keys.add(record.key()));
            }
        }
        return keys;
    }
}
