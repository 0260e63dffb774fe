import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.zip.CRC32;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** The Java consumer of replay_test.go, which describes its arguments and output. */
public class Replay implements ConsumerRebalanceListener {
    private long began;

    public static void main(String[] args) {
        new Replay().run(args[0], args[1], Integer.parseInt(args[2]), Long.parseLong(args[3]));
    }

    private void run(String brokers, String topic, int partitions, long left) {
        long[] positions = new long[partitions];
        CRC32[] sums = new CRC32[partitions];
        Arrays.setAll(sums, partition -> new CRC32());
        Map<String, Object> settings =
                Map.of("bootstrap.servers", brokers, "group.id", brokers, "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic), this);
            while (left > 0) {
                var records = consumer.poll(Duration.ofMinutes(2));
                if (records.isEmpty()) {
                    throw new IllegalStateException("the last " + left + " records do not arrive");
                }
                for (var record : records) {
                    if (record.offset() != positions[record.partition()]++) {
                        throw new IllegalStateException("out of order: " + record);
                    }
                    sums[record.partition()].update(record.value());
                    sums[record.partition()].update('\n');
                }
                left -= records.count();
            }
            System.out.println((System.nanoTime() - began) / 1e9);
        }
        for (int partition = 0; partition < partitions; partition++) {
            System.out.println(partition + " " + positions[partition] + " " + sums[partition].getValue());
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
        if (began == 0) {
            began = System.nanoTime();
        }
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> revoked) {}
}
