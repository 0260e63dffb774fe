"""Runs the examples of query-engines.md: engines.py CATALOG STORE ENGINE...

With https they log in, and rely on the catalog for the store's address where the engine can.
"""

import glob
import os
import pathlib
import re
import subprocess
import sys

catalog, store, *engines = sys.argv[1:]
secure = catalog.startswith("https")
page = (pathlib.Path(__file__).parents[3] / "docs/guides/query-engines.md").read_text()
page = re.sub(r"https?://127.0.0.1:9644", catalog, page).replace("127.0.0.1:9000", store)
page = page.replace("firn-store-key", os.environ.pop("AWS_SECRET_ACCESS_KEY"))
page = re.sub(r"""(?<=['"=])firn\b""", os.environ.pop("AWS_ACCESS_KEY_ID"), page)
del os.environ["AWS_REGION"]
os.environ["AWS_ENDPOINT_URL"] = catalog  # an engine that is not told the endpoint must fail here, not at Amazon


def without(word, text):
    return "".join(line for line in text.splitlines(True) if word not in line)


def duckdb(example, login):
    import judges
    if secure:
        example = "set ca_cert_file = 'ca.pem';" + example.replace("authorization_type 'none'", login)
    return judges.duckdb.sql(example).fetchall()[0][0]


def pyiceberg(example, login):
    if secure:
        os.environ["REQUESTS_CA_BUNDLE"] = "ca.pem"
        example = without("s3.endpoint", example).replace("})", login + "})")
    exec(example, names := {})
    return len(names["flights"]["value"].unique())


def spark(example, login):
    java = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
    if secure:
        example = without("s3.endpoint", example) + login
        java += " -Djavax.net.ssl.trustStore=ca.jks -Djavax.net.ssl.trustStorePassword=changeit"
    jars = [f"{sys.prefix}/jars/{name}-{version}.jar" for name, version in re.findall(r"iceberg:(.*?):([\d.]+)", example)]
    pathlib.Path("lake.conf").write_text(without("spark.jars.packages", example))
    [home] = glob.glob(sys.prefix + "/lib/*/site-packages/pyspark")
    return int(subprocess.check_output(
        [home + "/bin/spark-sql", "--properties-file", "lake.conf", "--master", "local[1]", "-c", "spark.ui.enabled=false",
         "--driver-class-path", ":".join(jars), "--driver-java-options", java,
         "-e", "select count(distinct value) from lake.web.flights"],
        env=os.environ | {"SPARK_HOME": home, "SPARK_LOCAL_IP": "127.0.0.1"}).split()[-1])


for engine in engines:
    blocks = re.findall(r"^```\w+\n(.*?)^```", page.split(f"## {engine}\n")[1], re.M | re.S)
    values = globals()[engine.lower()](*blocks[:2])
    assert values == 100, (engine, values)
