import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringSerializer;

/** Applications that run through a migration: see links_live_test.go. */
public final class Migrating {
    private static final int PARTITIONS = 3;

    public static void main(String[] args) throws InterruptedException {
        Thread input = Members.start("input", () -> {
            try {
                System.in.readAllBytes();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
        if (args[0].equals("produce")) {
            produce(input, args[1], args[2], Integer.parseInt(args[3]));
            return;
        }
        while (input.isAlive()) {
            try {
                process(input, args[1], args[2]);
            } catch (KafkaException e) {
                System.err.println("restarting after " + e);
            }
        }
    }

    private static KafkaProducer<String, String> producer(Map<String, Object> settings) {
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    private static void produce(Thread input, String brokers, String name, int first) throws InterruptedException {
        try (var producer = producer(Map.of("bootstrap.servers", brokers, "compression.type", "lz4"))) {
            for (int number = first; input.isAlive(); number++) {
                String value = name + "-" + number;
                producer.send(new ProducerRecord<>("orders", number % PARTITIONS, null, value), (written, e) -> {
                    if (e != null) {
                        e.printStackTrace();
                        Runtime.getRuntime().halt(1);
                    }
                    System.out.println(value);
                });
                input.join(50);
            }
        }
    }

    private static void process(Thread input, String brokers, String name) throws InterruptedException {
        var settings = new Members.Join(name, name, "orders", "consumer").settings(brokers);
        settings.put("enable.auto.commit", false);
        try (var consumer = new KafkaConsumer<String, String>(settings);
                var producer = producer(Map.of(
                        "bootstrap.servers", brokers, "transactional.id", name, "transaction.timeout.ms", 15000))) {
            producer.initTransactions();
            consumer.subscribe(List.of("orders"));
            while (input.isAlive()) {
                var records = consumer.poll(Duration.ofMillis(100));
                if (records.isEmpty()) {
                    continue;
                }
                var group = consumer.groupMetadata();
                for (Runnable end : List.<Runnable>of(producer::abortTransaction, producer::commitTransaction)) {
                    producer.beginTransaction();
                    records.forEach(r -> producer.send(new ProducerRecord<>(name, r.partition(), null, r.value())));
                    producer.sendOffsetsToTransaction(records.nextOffsets(), group);
                    producer.flush();
                    input.join(200); // so that a kill usually finds an open transaction
                    end.run();
                }
                System.out.println("committed");
            }
        }
    }
}
