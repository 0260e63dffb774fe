import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Runs members of the share group "workers" on the topic "jobs" until it is killed.
 *
 * <pre>
 * ShareWorkers BROKERS MEMBERS accept|hold    > "received OFFSET DELIVERIES" and "confirmed OFFSET DELIVERIES"
 * </pre>
 */
public final class ShareWorkers {
    public static void main(String[] args) {
        for (int i = 0; i < Integer.parseInt(args[1]); i++) {
            new Thread(() -> work(args[0], args[2].equals("hold"))).start();
        }
    }

    private static void work(String brokers, boolean hold) {
        Map<String, Object> config = Map.of(
                "bootstrap.servers", brokers, "group.id", "workers", "share.acknowledgement.mode", "explicit",
                "share.acquire.mode", "record_limit", "max.poll.records", "5");
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("jobs"));
            while (true) {
                var records = consumer.poll(Duration.ofSeconds(1));
                if (records.isEmpty()) {
                    continue;
                }
                records.forEach(r -> System.out.println("received " + r.offset() + " " + r.deliveryCount().get()));
                Thread.sleep(hold ? Long.MAX_VALUE : 20);
                records.forEach(consumer::acknowledge);
                var results = consumer.commitSync(Duration.ofSeconds(5)).values();
                if (!results.isEmpty() && results.stream().allMatch(Optional::isEmpty)) {
                    records.forEach(r -> System.out.println("confirmed " + r.offset() + " " + r.deliveryCount().get()));
                }
            }
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }
}
