"""Prints the rows of a plain export and a managed table as JSON: disasters_tables.py FOLDER HTTP TABLE S3_ENDPOINT"""

import json
import os
import sys

import pyarrow.parquet
from pyiceberg.catalog import load_catalog

COLUMNS = ["partition", "offset", "value"]

folder, http, table, endpoint = sys.argv[1:]
lake = load_catalog(uri=f"http://{http}/iceberg", **{
    "s3.endpoint": endpoint, "s3.region": os.environ["AWS_REGION"],
    "s3.access-key-id": os.environ["AWS_ACCESS_KEY_ID"], "s3.secret-access-key": os.environ["AWS_SECRET_ACCESS_KEY"],
})
json.dump({
    "plain export": pyarrow.parquet.read_table(folder, columns=COLUMNS).to_pylist(),
    "managed table": lake.load_table(table).scan(selected_fields=COLUMNS).to_arrow().to_pylist(),
}, sys.stdout, default=bytes.decode)
