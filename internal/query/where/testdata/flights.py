"""Writes flights.tsv: twenty filters over the demo's flights, each with the count that DuckDB gives for it in SQL."""

import pathlib

import duckdb

FILTERS = [
    ('carrier == "UA"', "carrier = 'UA'"),
    ('from == "JFK" && departure_delay_min > 60', """"from" = 'JFK' and departure_delay_min > 60"""),
    ("departure_delay_min == null", "departure_delay_min is null"),
    ("has(departure_delay_min) && !has(air_time_min)", "departure_delay_min is not null and air_time_min is null"),
    ("departure_delay_min != 0", "departure_delay_min <> 0"),
    ("!(arrival_delay_min > 0)", "not (arrival_delay_min > 0)"),
    ('arrival_delay_min > 120 || to == "HNL"', """arrival_delay_min > 120 or "to" = 'HNL'"""),
    ('to in ["LAX", "SFO", "SEA"]', """"to" in ('LAX', 'SFO', 'SEA')"""),
    ('!(tail in ["N14228", "N730MQ"])', "tail not in ('N14228', 'N730MQ')"),
    ('tail.startsWith("N1") && !tail.endsWith("UA")', "tail like 'N1%' and tail not like '%UA'"),
    ('tail.matches(r"^N\\d{3}[A-Z]{2}$")', "regexp_matches(tail, '^N\\d{3}[A-Z]{2}$')"),
    ('size(tail) == 5 || tail.contains("99")', "length(tail) = 5 or tail like '%99%'"),
    ("arrival_delay_min - departure_delay_min >= 30", "arrival_delay_min - departure_delay_min >= 30"),
    ("distance_miles * 60.0 / air_time_min > 500.5", "distance_miles * 60.0 / air_time_min > 500.5"),
    ("flight % 2 == 1 && departure_delay_min < -9.5", "flight % 2 = 1 and departure_delay_min < -9.5"),
    ('record.time >= "2013-01-14" && record.time < "2013-01-15"', "time >= '2013-01-14' and time < '2013-01-15'"),
    ("timestamp(time).getDayOfWeek() == 0 && record.time.getHours() < 12", "dayofweek(time) = 0 and hour(time) < 12"),
    ('record.key == "N730MQ" && from + "-" + to != "LGA-RDU"', """tail = 'N730MQ' and "from" || "to" <> 'LGARDU'"""),
    (
        "(distance_miles > 1000 ? arrival_delay_min : departure_delay_min) > 45",
        "(case when distance_miles > 1000 then arrival_delay_min else departure_delay_min end) > 45",
    ),
    ('[from, to].exists(a, a < "BOS" || a == "EWR")', """"from" = 'EWR' or "to" < 'BOS'"""),
]

here = pathlib.Path(__file__).parent
duckdb.read_json(str(here / "../../../../cmd/firn/demo/data/flights-2013-01.jsonl.gz")).create("flights")
with open(here / "flights.tsv", "w") as out:
    for cel, sql in FILTERS:
        print(duckdb.sql("select count(*) from flights where " + sql).fetchall()[0][0], cel, sep="\t", file=out)
