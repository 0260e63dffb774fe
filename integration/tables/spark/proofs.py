"""What TestLongSparkReadsAndWrites has Spark do, after the other examples of docs/guides/export-import.md have run."""

import json
import os
import subprocess

from pyspark import TaskContext

import session

spark = session.start("local[2,3]", java="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")  # three attempts at a task
here = os.getcwd()


def firn(*args):
    return subprocess.check_output(["firn", *args], cwd=here)


def start_hdfs():
    """Runs a name node and a data node in Spark's own Java, and returns their URL."""
    hadoop = spark._jvm.org.apache.hadoop
    conf = hadoop.hdfs.HdfsConfiguration()
    for name in "namenode.http-address", "datanode.address", "datanode.http.address", "datanode.ipc.address":
        conf.set("dfs." + name, "127.0.0.1:0")
    conf.set("dfs.datanode.hostname", "localhost")
    conf.set("fs.defaultFS", "hdfs://127.0.0.1:0")
    conf.set("hadoop.tmp.dir", here + "/hdfs")
    hadoop.metrics2.lib.DefaultMetricsSystem.setMiniClusterMode(True)
    hadoop.hdfs.server.namenode.NameNode.format(conf)
    names = hadoop.hdfs.server.namenode.NameNode(conf)
    data = hadoop.hdfs.server.datanode.DataNode.createDataNode(None, conf)
    for _ in range(1200):
        if data.isDatanodeFullyStarted(True):
            return "hdfs://" + names.getHostAndPort()
        spark._jvm.Thread.sleep(100)
    raise TimeoutError("HDFS does not start")


def finds_every_record(what, frame):
    got = sorted(map(tuple, frame.selectExpr(
        "partition", "offset", "unix_millis(timestamp)", "string(key)", "string(value)", "string(headers[0].value)"
    ).collect()))
    with open("flights.jsonl") as lines:
        want = sorted((r["partition"], r["offset"], r["timestamp"], r["key"], r["value"], r["headers"][0]["value"])
                      for r in map(json.loads, lines))
    assert got == want, (what, len(got), len(want), got[:1], want[:1])


def write_split(n):
    """Split 3 is killed twice, while it reads."""
    attempt, args = TaskContext.get().attemptNumber(), ["export", "run", "by-tasks", "--split", str(n)]
    if n == 3 and attempt < 2:
        slow = ["--limit", "1kB/s", "--progress", "json"]
        with subprocess.Popen(["firn", *args, *slow], cwd=here, stderr=subprocess.PIPE) as run:
            next(line for line in run.stderr if line.startswith(b"{"))
            run.kill()
        if run.returncode == -9:
            raise RuntimeError("killed on purpose")
    else:
        firn(*args)
    return attempt


hdfs = start_hdfs()
with open("examples.json") as file:
    for kind, text in json.load(file):
        if kind == "spark":
            exec(text.replace("hdfs://namenode:8020", hdfs), {"spark": spark})

shell = spark._jvm.org.apache.hadoop.fs.FsShell(spark._jsc.hadoopConfiguration())
put = spark.sparkContext._gateway.new_array(spark._jvm.String, 3)
put[0], put[1], put[2] = "-put", here + "/out", hdfs + "/put"
assert shell.run(put) == 0
for folder in "out", hdfs + "/flights", hdfs + "/put":
    finds_every_record(folder, spark.read.parquet(folder))
one = spark.read.parquet("out").tail(1)[0]
assert spark.read.parquet("out").where(f"value = '{one.value}' and offset = {one.offset}").count() == 1
assert spark.read.parquet("out").where("key = 'N14228'").count() == open("flights.jsonl").read().count('"key":"N14228"') > 0
assert spark.read.parquet("typed").where("time = kafka_timestamp and tail <=> kafka_key").count() == 27004

source = session.topic(spark, os.environ["FIRN_BROKERS"], "flights", minPartitions=16)
finds_every_record("the Kafka source", source)
assert source.columns == spark.read.parquet("out").columns

source.coalesce(1).sortWithinPartitions("offset").write.parquet("of-spark")
firn("import", "of-spark", "of-spark", "--create")
firn("export", "of-spark", "--to", "of-spark-again")

plan = json.loads(firn("export", "plan", "flights", "--to", "by-tasks", "--split-size", "1MiB"))
assert len(plan["splits"]) == 8, plan
attempts = spark.sparkContext.parallelize(range(8), 8).map(write_split).collect()
assert attempts == [0, 0, 0, 2, 0, 0, 0, 0], attempts
firn("export", "commit", "by-tasks")
spark.stop()
