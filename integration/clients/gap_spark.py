"""Reads partition 0 of topics with Spark's Kafka source, for gap_spark_test.go: gap_spark.py BROKERS

Each line of stdin is a read, and gets a line with its records and its error. A read with a checkpoint is a streaming
query, which continues from that directory and stops at the end of the topic. Any other is a batch query.
"""

import json
import sys

from pyspark.errors import PySparkException

import session

spark = session.start("local[1]", java="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
spark.sparkContext.setLogLevel("OFF")


def run(read, records):
    def collect(frame, _batch=None):
        records.extend({"offset": row.offset, "value": row.value.decode()} for row in frame.collect())

    frame = (spark.readStream if read["checkpoint"] else spark.read).format("kafka").options(**{
        "kafka.bootstrap.servers": sys.argv[1], "kafka.isolation.level": read["isolation"],
        "assign": json.dumps({read["topic"]: [0]}),
        "startingOffsets": json.dumps({read["topic"]: {"0": read["start"]}}),
        "failOnDataLoss": not read["tolerant"],
    }).load()
    if not read["checkpoint"]:
        collect(frame)
        return
    query = frame.writeStream.foreachBatch(collect).option("checkpointLocation", read["checkpoint"]).start()
    try:
        query.processAllAvailable()
    finally:
        query.stop()


for line in sys.stdin:
    result = {"records": [], "error": ""}
    try:
        run(json.loads(line), result["records"])
    except PySparkException as error:
        result["error"] = str(error)[:1000]
    print(json.dumps(result), flush=True)
spark.stop()
