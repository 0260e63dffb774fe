"""bench.py BROKERS TOPIC prints Java's process id. Then it writes the topic to each folder that it reads a line of."""

import sys

import session

spark = session.start("local[1]")
print(spark._jvm.java.lang.ProcessHandle.current().pid(), flush=True)
for folder in sys.stdin:
    session.topic(spark, *sys.argv[1:]).write.option("compression", "zstd").option(
        "parquet.compression.codec.zstd.level", 1).parquet(folder.strip())
    print("done", flush=True)
spark.stop()
