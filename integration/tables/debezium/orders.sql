-- The history of TestLongDebeziumGivesTheTableOfPostgreSQL.

-- step: a snapshot
create type state as enum ('open', 'paid');
create table orders (
  id integer primary key, note text, quantity integer default 5, small smallint, paid boolean, weight real,
  ratio double precision, price numeric(9, 2), total numeric(30, 4), exact numeric, day date, at time, created timestamp,
  created_ms timestamp(3), shipped timestamptz, ref uuid, state state, document jsonb, body text, image bytea, tags text[],
  counts integer[]
);
alter table orders alter body set storage external, alter image set storage external, alter tags set storage external,
  alter counts set storage external, alter document set storage external;
insert into orders
select n, 'Köln "' || n || '"', nullif(n % 7, 0), -n, n % 2 = 0, n / 4.0, n / 3.0, (n - 100) * 1.25, (n - 100) * 1e20 + 0.0001,
  n / 7.0, date '1969-12-01' + n, time '23:00' + n * interval '1.000001 s', timestamp '1969-12-31 23:59' + n * interval '1.000001 s',
  timestamp '2013-01-31' + n * interval '1.001 s', timestamptz '2013-01-31 10:00+01' + n * interval '1.5 s', md5(n::text)::uuid,
  (array['open', 'paid'])[n % 2 + 1]::state, jsonb_build_object('n', n), 'body', '\x00ff', array['a', null], array[n]
from generate_series(1, 200) n;
update orders set body = repeat(md5(id::text), 200), image = repeat(md5(id::text), 200)::bytea,
  document = jsonb_build_object('text', repeat('x', 5000)), tags = array_fill(md5(id::text), array[200]),
  counts = array_fill(id, array[2000])
where id % 20 = 0

-- step: inserts, updates and deletes, and large values that stay
insert into orders (id, note, ratio) values (201, 'inserted', 'NaN'), (202, 'inserted', '-Infinity'), (203, 'inserted', 1);
insert into orders (id, body) values (204, repeat('new and large', 1000));
update orders set note = 'updated' where id % 5 = 0 or id > 201;
update orders set quantity = null where id % 10 = 0;
delete from orders where id % 7 = 0;
update orders set id = 1001 where id = 1

-- step: a new column and wider types
alter table orders add discount numeric(4, 1), alter quantity type bigint, alter price type numeric(20, 2);
update orders set discount = 2.5, quantity = 5000000000, price = -123456789012345678.99 where id % 4 = 0

-- step: a truncation
update orders set note = 'truncated' where id < 50;
truncate orders;
insert into orders (id, note) values (2, 'after the truncation')
