import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;

/**
 * MovingState BROKERS STATE_DIR NAME=PROTOCOL... runs until its input ends. For "classic" and "streams" it runs an
 * exactly-once application that collects each key's orders in a large state, and writes them to the topic NAME. For
 * "share" it prints the orders that a share group accepts.
 */
public final class MovingState {
    private static final String PADDING = " ".repeat(20_000);

    public static void main(String[] args) throws Exception {
        var end = new CompletableFuture<Void>();
        for (String arg : List.of(args).subList(2, args.length)) {
            String name = arg.split("=")[0], protocol = arg.split("=")[1];
            new Thread(() -> {
                if (protocol.equals("share")) {
                    share(args[0], name, end);
                } else {
                    collect(args[0], args[1], name, protocol, end);
                }
            }).start();
        }
        System.in.readAllBytes();
        end.complete(null);
    }

    private static void collect(String brokers, String dir, String name, String protocol, CompletableFuture<Void> end) {
        var settings = new Properties();
        settings.putAll(Map.of("application.id", name, "bootstrap.servers", brokers, "state.dir", dir,
                "group.protocol", protocol, "processing.guarantee", "exactly_once_v2", "statestore.cache.max.bytes", 0,
                "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
                "default.dsl.store", "in_memory", "transaction.timeout.ms", 60_000));
        var builder = new StreamsBuilder();
        builder.<String, String>stream("orders").groupByKey()
                .aggregate(() -> PADDING, (key, order, all) -> all + " " + order, Materialized.as("orders"))
                .toStream().mapValues(all -> all.strip()).to(name);
        try (var streams = new KafkaStreams(builder.build(), settings)) {
            streams.start();
            end.join();
        }
    }

    private static void share(String brokers, String name, CompletableFuture<Void> end) {
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers, "group.id", name);
        try (var worker = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            worker.subscribe(List.of("orders"));
            while (!end.isDone()) {
                var orders = worker.poll(Duration.ofMillis(500));
                worker.commitSync();
                orders.forEach(order -> System.out.println(order.value()));
            }
        }
    }
}
