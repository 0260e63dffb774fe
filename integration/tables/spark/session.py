"""Spark on this machine, with the jars that `make spark` has put beside it."""

import os
import sys

from pyspark.sql import SparkSession


def start(master, java=""):
    os.environ.update(SPARK_LOCAL_IP="127.0.0.1", PYSPARK_PYTHON=sys.executable, PYSPARK_DRIVER_PYTHON=sys.executable)
    os.environ["SPARK_DIST_CLASSPATH"] = sys.prefix + "/jars/*"
    spark = SparkSession.builder.master(master).config(map={
        "spark.driver.extraJavaOptions": java,
        "spark.local.dir": os.path.abspath("spark-scratch"),
        "spark.sql.shuffle.partitions": 2,
        "spark.ui.enabled": False,
        "spark.ui.showConsoleProgress": False,
    }).getOrCreate()
    spark.sparkContext.setLogLevel("ERROR")
    return spark


def topic(spark, brokers, name, **options):
    """All committed records of a topic, through Spark's Kafka source."""
    return spark.read.format("kafka").options(subscribe=name, includeHeaders=True, **options, **{
        "kafka.bootstrap.servers": brokers, "kafka.isolation.level": "read_committed",
    }).load()
