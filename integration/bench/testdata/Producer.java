import java.io.IOException;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java producer of the failover rows: see producers.go. */
public class Producer {
    private static final int FIRST_RECORDS = 6;
    private static final int PARTITION_STRIDE = 37;

    public static void main(String[] args) throws InterruptedException {
        String topic = args[1];
        int partitions = Integer.parseInt(args[2]);
        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        if (!args[3].equals("0")) {
            settings.put("request.timeout.ms", args[3]);
        }
        Thread input = new Thread(() -> {
            try {
                System.in.readAllBytes();
            } catch (IOException e) {
                e.printStackTrace();
            }
        });
        input.start();
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            int number = 0;
            while (number < FIRST_RECORDS) {
                send(producer, topic, partitions, number++);
            }
            producer.flush();
            while (input.isAlive()) {
                send(producer, topic, partitions, number++);
                input.join(Long.parseLong(args[4]));
            }
        }
    }

    private static void send(KafkaProducer<String, String> producer, String topic, int partitions, int number) {
        long sent = System.nanoTime();
        int partition = number * PARTITION_STRIDE % partitions;
        producer.send(new ProducerRecord<>(topic, partition, "Java", Integer.toString(number)), (ack, error) -> {
            if (error != null) {
                System.err.println("record " + number + ": " + error);
                Runtime.getRuntime().halt(1);
            }
            System.out.println(number + " " + (System.nanoTime() - sent) / 1000);
        });
    }
}
