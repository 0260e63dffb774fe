"""Compares tables with the PostgreSQL database that Debezium has read: debezium.py FUNCTION ARGUMENT..."""

import collections
import datetime
import decimal
import glob
import json
import lzma
import os
import random
import subprocess
import sys
import time

import duckdb
import pyarrow as pa
from pyiceberg.table import StaticTable

from judges import equal, sh

# The source tables of each topic. The last two topics are compacted, and docs has REPLICA IDENTITY FULL. So only notes
# can lose large values, and its rows must say so.
TOPICS = {"orders": ["orders_a", "orders_b"], "db.public.docs": ["docs"], "db.public.notes": ["notes"]}

VALUES = {
    "integer": lambda n: n - 500, "bigint": lambda n: n * 10**10, "real": lambda n: n / 4, "float8": lambda n: n / 7,
    "numeric(10,2)": lambda n: f"{n}.25", "numeric(14,4)": lambda n: f"{n}.0625", "numeric(30,6)": lambda n: f"{n}.000001",
    "boolean": lambda n: n % 2 == 0, "text": lambda n: f"'Köln {n}'", "date": lambda n: f"'{1980 + n % 50}-02-03'",
    "timestamp": lambda n: f"'2013-01-31 10:00:00.{n}'", "uuid": lambda n: f"'{n + 1:08}-0000-4000-8000-000000000000'",
}
WIDER = {
    "integer": ["bigint", "float8", "numeric(14,4)", "text"], "bigint": ["numeric(30,6)", "text"], "real": ["float8"],
    "numeric(10,2)": ["numeric(14,4)"], "numeric(14,4)": ["numeric(30,6)"],
}
FIRST_COLUMNS = {"n": "integer", "price": "numeric(10,2)"}


def psql(sql):
    return subprocess.run(["psql", "-XAtq", "-v", "ON_ERROR_STOP=1"], input=sql, text=True, check=True, stdout=subprocess.PIPE).stdout


def create():
    sh("firn topic create orders -p 3; firn topic create db.public.ticks -p 1")
    for topic in list(TOPICS)[1:]:
        sh(f"firn topic create {topic} -p 2 -c cleanup.policy=compact -c delete.retention.ms=0")
    for table in sum(TOPICS.values(), []):
        psql(f"""create table {table} (id integer primary key, shard text, body text, image bytea, n integer, price numeric(10,2));
            alter table {table} alter body set storage external, alter image set storage external;
            insert into {table} select i, '{table}', repeat(md5(i::text), 80), repeat(md5(i::text), 80)::bytea, i, i / 4.0
            from generate_series(0, 19) i""")
    psql("alter table docs replica identity full; create table ticks (id serial primary key); insert into ticks default values")


def await_debezium():
    """Debezium confirms a position once the brokers have all events before it."""
    position = psql("select pg_current_wal_insert_lsn()").strip()
    while not sh("firn consume db.public.ticks -o :end -n 1") or psql(
            f"insert into ticks default values; select active and confirmed_flush_lsn > '{position}' from pg_replication_slots") != "t\n":
        time.sleep(0.3)


class Workload:
    """Random statements for the source tables of a topic."""

    def __init__(self, dice, tables, done):
        self.dice, self.tables, self.done, self.columns = dice, tables, done, dict(FIRST_COLUMNS)

    def value(self, column, nulls=0.2):
        return "null" if self.dice.random() < nulls else str(VALUES[self.columns[column]](self.dice.randrange(1000)))

    def large(self):
        return f"repeat(md5('{self.dice.random()}'), {self.dice.choice([1, 80, 80])})"

    def insert(self, table, id):
        return (f"insert into {table} (id, shard, body, image, {', '.join(self.columns)}) values ({id}, '{table}', {self.large()}, "
                f"{self.large()}::bytea, {', '.join(map(self.value, self.columns))}) on conflict do nothing")

    def change(self):
        dice = self.dice
        table, id, other, column = dice.choice(self.tables), dice.randrange(30), dice.randrange(30), dice.choice(list(self.columns))
        move = lambda old, new: f"update {table} set id = {new} where id = {old} and not exists (select from {table} where id = {new})"
        choices = [
            ("insert", 8, self.insert(table, id)),
            ("update", 6, f"update {table} set {column} = {self.value(column)} where id in ({id}, {other})"),
            ("large update", 3, f"update {table} set body = {self.large()} where id = {id}"),
            ("delete", 2, f"delete from {table} where id = {id}"),
            ("key change", 4, move(id, other)),
            ("key swap", 2, f"begin; {move(id, -1)}; {move(other, id)}; {move(-1, other)}; commit"),
            ("truncate", 0.5 * (len(self.tables) > 1), f"truncate {table}"),  # a compacted topic rejects its event
        ]
        [(kind, _, sql)] = dice.choices(choices, [weight for _, weight, _ in choices])
        self.done[kind] += 1
        return sql

    def alteration(self, name):
        dice, narrow = self.dice, [column for column, kind in self.columns.items() if kind in WIDER]
        [kind] = dice.choices(["add", "add default", "retype", "drop", "set default"],
                              [1, 4, 4 * bool(narrow), len(self.columns) > 2, len(self.tables) > 1])  # compaction can hide the first default
        self.done[kind] += 1
        column = dice.choice(narrow if kind == "retype" else list(self.columns))
        if kind == "retype":
            self.columns[column] = dice.choice(WIDER[self.columns[column]])
            return f"alter {column} type {self.columns[column]}"
        if kind == "drop":
            del self.columns[column]
            return f"drop {column}"
        if kind == "set default":
            return f"alter {column} set default {self.value(column, 0)}"
        self.columns[name] = dice.choice(list(VALUES))
        return f"add {name} {self.columns[name]}" + f" default {self.value(name, 0)}" * (kind == "add default")

    def step(self, number):
        """An alteration has no event of its own, so each table gets a row afterwards."""
        statements = [self.change() for _ in range(self.dice.randrange(20))]
        alteration = self.alteration(f"c{number}")
        for table in self.tables:
            statements += [f"alter table {table} {alteration}", self.insert(table, 100 + number)]
        psql(";\n".join(statements + [self.change() for _ in range(self.dice.randrange(20))]))


def dump(topic):
    return [line for table in TOPICS[topic] for line in psql(f"select to_json({table}) from {table}").splitlines()]


def like(got, value):
    if value is None or got is None:
        return value
    if isinstance(got, datetime.date):
        return type(got).fromisoformat(value)
    if isinstance(got, bytes):
        return bytes.fromhex(value.removeprefix("\\x"))
    return float(value) if isinstance(got, float) else value


def compare(location, lines, status, may_lack=()):
    """Each line is to_json of a row. It returns the number of values that are marked."""
    want = {(row["shard"], row["id"]): row for row in (json.loads(line, parse_float=decimal.Decimal) for line in lines)}
    rows = pa.table(duckdb.sql(f"from iceberg_scan('{os.path.abspath(location)}')")).to_pylist()
    equal(location, sorted((row["shard"], row["id"]) for row in rows), sorted(want))
    marks = 0
    for row in rows:
        marked = [h["value"].decode() for h in row["kafka_headers"] if h["key"] in ("firn.placeholder", "firn.uncertain")]
        assert row["other"] is None and set(marked) <= set(may_lack), (location, row["kafka_key"], row["other"], marked)
        marks += len(marked)
        for name, value in want[row["shard"], row["id"]].items():
            assert name in marked or row[name] == like(row[name], value), \
                f"{location}: {name} of {row['kafka_key']} is {row[name]!r:.80}, want {value!r:.80}"
    counted = json.loads(StaticTable.from_metadata(os.path.abspath(location)).properties.get("firn.misfits", "[]"))
    assert (sum(m["values"] for m in counted), status) == (marks, 3 * (marks > 0)), (location, marks, counted, status)
    return marks


def export(topic, location, *flags, program="firn"):
    return subprocess.Popen([program, "export", topic, "--to", location, "--iceberg", "--schema", "connect", "--mode", "debezium", *flags],
                            stdout=subprocess.DEVNULL)


def kill(run, location, pattern):
    """It kills a run once that has written a file, and reports whether that was before its end."""
    before = set(glob.glob(f"{location}/{pattern}"))
    while run.poll() is None and before.issuperset(glob.glob(f"{location}/{pattern}")):
        time.sleep(0.001)
    run.kill()
    return run.wait() < 0


def differential(seed, steps, release, recording=None):
    """Each topic has a new table, and one that the last release has started."""
    dice, done, recorded_steps, seen = random.Random(int(seed)), collections.Counter(), [], set()
    workloads = {topic: Workload(dice, tables, done) for topic, tables in TOPICS.items()}
    await_debezium()
    for topic in TOPICS:
        assert export(topic, f"old-{topic}", program=release).wait() == 0
    for step in range(int(steps)):
        for workload in workloads.values():
            workload.step(step)
        await_debezium()
        for topic in TOPICS:
            if topic != "orders" and dice.random() < 0.6:
                sh(f"firn topic compact {topic}; firn topic compact {topic}")  # the second removes the tombstones
                done["compaction"] += 1
            for location, flags in (f"new-{topic}", []), (f"old-{topic}", ["--deletes", "rewrite", "--type-changes", "rewrite"]):
                print(f"step {step}: {location}", file=sys.stderr)
                if step + 1 < int(steps) and dice.random() < 0.4:
                    pattern = dice.choice(["_firn/work/plan-*", "data/*", "metadata/*.avro"])
                    done["kill"] += kill(export(topic, location, *flags), location, pattern)
                    continue
                status = export(topic, location, *flags).wait()
                done["marked value"] += compare(location, dump(topic), status, ["body", "image"] * topic.endswith("notes"))
                done["comparison"] += 1
        if recording:
            records = [line for line in sh("firn consume orders -o :end -f json").splitlines() if line not in seen]
            seen.update(records)
            recorded_steps.append({"records": list(map(json.loads, records)), "rows": dump("orders")})
    print(dict(done))
    assert all(done[kind] for kind in ("kill", "compaction", "truncate", "key change", "add default", "retype")), "use more steps"
    if recording:
        with lzma.open(recording, "wt") as file:
            json.dump(recorded_steps, file)


def recorded(recording):
    """One table is exported after each step, and another only at the end."""
    sh("firn topic create orders -p 3 -c retention.ms=-1")
    with lzma.open(recording) as file:
        for step in json.load(file):
            sh("firn produce orders -f json", lines=step["records"])
            compare("each", step["rows"], export("orders", "each").wait())
    compare("once", step["rows"], export("orders", "once").wait())


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
