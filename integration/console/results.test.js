// What the Messages screen says about its results is true of the whole search, and of the options in its forms.
import assert from "node:assert/strict";
import {
  button,
  dialog,
  downloaded,
  examine,
  examineThemes,
  field,
  fill,
  journey,
  jsonLines,
  lazily,
  link,
  sees,
  serve,
  shows,
} from "./harness.js";

const columns = ["customer_reference", "shipping_address_line", "payment_provider_name", "status", "amount", "note"];
const longName = "name.".repeat(49) + "end";

const shop = lazily(async () => {
  const broker = await serve(["firn.registry.listener=127.0.0.1:0"]);
  await broker.firn(
    `topic create orders mixed steps uneven numbered avro large growing brief ${longName} -c retention.ms=-1`,
  );
  // A third of the orders have no amount, and only the oldest have a coupon.
  const order = (i) => ({
    key: `Order-${i}`,
    value: {
      ...Object.fromEntries(columns.slice(0, 4).map((name) => [name, `${name} ${i}`])),
      ...(i % 3 && { amount: i }),
      ...(i < 10 && { coupon: "A" }),
    },
    timestamp: Date.parse("2026-03-01T17:00:00Z") + i * 60_000,
  });
  await broker.firn("produce orders -f json", jsonLines(300, order));
  return broker;
});

const report = (page) => page.getByRole("region", { name: "Download" });
const fits = (page) => page.evaluate(() => document.documentElement.scrollWidth <= innerWidth);

journey("the histogram of a large topic without tiered storage is an estimate", shop, async (page, broker) => {
  await broker.firn("produce large", "x\n".repeat(100_001));
  await page.goto("#/topics/large?histogram=true");
  await sees(page, "Estimate: about 100,001 messages");
});

journey("counts and problems are those of the whole search", shop, async (page) => {
  for (const start of ["newest", "oldest"]) {
    await page.goto(`#/topics/orders?start=${start}&where=amount>0&fields=amount,coupon,cupon`);
    for (const found of [50, 100, 150]) {
      await sees(page, `More available: ${found} found`);
      await button(page, "More").click();
    }
    await sees(page.locator("strong"), /(Done|More available): 200 found/);
    if (await button(page, "More").count()) await button(page, "More").click();
    await sees(page, "Done: 200 found");
    await sees(page, "; 100 without a field of the expression");
    const [problem, ...others] = await page.locator(".note.warning").allTextContents();
    assert.match(problem, /^No record .*cupon \(300 checked\)/);
    assert.deepEqual(others, []);
  }
  await fill(page, { Where: 'coupon == "A"', Columns: "" }, "Search");
  await sees(page, "Done: 10 found");
  await downloaded(page, "Download all");
  await sees(report(page), "the field coupon is missing from the 290 records after offset 9");
});

journey(
  "a download comes with its problems, or says why it has failed",
  shop,
  async (page, broker) => {
    await broker.firn("produce mixed", '{"n":1}\ntext\n{"n":"two"}\n{"n":4}\n');
    await page.goto("#/topics/mixed?fields=n,typo");
    assert.equal(String(await downloaded(page, "Download as CSV")), 'n,typo\n1,\n,\n"two",\n4,\n');
    for (const words of ["Downloaded 4 records as mixed.csv", "typo", /decode 1 record.*offset 1/])
      await sees(report(page), words);
    await examineThemes(page, "download");

    await fill(page, { Where: "n > 0", Columns: "n" }, "Search");
    await report(page).waitFor({ state: "detached" });
    assert.equal(String(await downloaded(page, "Download all")), '{"n":1}\n{"n":4}\n');
    await sees(report(page), /Type error in 1 record.*offset 2/);

    // The broker gives up beyond the first page, after the file has begun.
    page.on("download", () => assert.fail("an incomplete file was saved"));
    await broker.firn("produce steps", "x\n".repeat(61));
    const endless = "[0,1,2,3,4,5,6,7,8,9].all(a,".repeat(7) + "a + record.offset >= 0" + ")".repeat(7);
    await page.goto(
      `#/topics/steps?${new URLSearchParams({ start: "oldest", where: `record.offset < 60 ? true : ${endless}` })}`,
    );
    await sees(page, "50 found");
    await button(page, "Download all").click();
    await sees(report(page).getByRole("alert"), /nothing was saved.*offset 60.*limit/);

    await button(page, "Open offset 0 of partition 0").click();
    await button(page, "Download value").waitFor();
    await broker.firn("topic trim steps --before 1");
    await button(page, "Download value").click();
    await sees(dialog(page).getByRole("alert"), /The download failed.*not found/);
  },
  { refusals: /404/ },
);

journey("a download of records with a schema has what the rows show", shop, async (page, broker) => {
  const schema = { type: "record", name: "Order", fields: [{ name: "id", type: "int" }] };
  await broker.firn("schema add avro-value -", JSON.stringify(schema));
  await broker.firn("produce avro --schema avro-value", '{"id":7}\n');
  await page.goto("#/topics/avro");
  for (const [name, format] of [
    ["Download all", "json"],
    ["Download as CSV", "csv"],
  ])
    assert.equal(String(await downloaded(page, name)), await broker.firn(`consume avro --decode -f ${format}`));
  await field(page, "Download stored bytes").check();
  assert.equal(String(await downloaded(page, "Download all")), await broker.firn("consume avro -f json"));
  await examine(page, "download-schema");
});

journey("a key is found and shown in its encoding", shop, async (page, broker) => {
  const record = (key, value) => Buffer.from([0, 0, 0, 0, 0, 0, 0, key, ...Buffer.from(`:${value}\n`)]);
  await broker.firn("produce numbered -K :", Buffer.concat([record(7, "a"), record(42, "b"), record(42, "c")]));
  await page.goto("#/topics/numbered?exact=true");
  await field(page, "Key encoding").selectOption("long");
  await fill(page, { Key: "42" }, "Search");
  await shows(page, "Messages", "Key", [42, 42]);
  await examine(page, "key-encoding");
  await page.goto("#/topics/numbered?open=0:0");
  await link(page, "Find this key").click();
  await shows(page, "Messages", "Value", ["a"]);
});

journey("a live search follows partitions that are added", shop, async (page, broker) => {
  await Promise.all([page.waitForResponse(/start=live/), page.goto("#/topics/growing?start=live")]);
  await broker.firn("topic alter growing -p 3");
  await broker.firn("produce growing -p 2", "new\n");
  await shows(page, "Messages", "Value", ["new"]);
  await sees(page, "The topic now has 3 partitions");
});

journey(
  "a replay's preview belongs to its options, and a replay can create its destination",
  shop,
  async (page, broker) => {
    await broker.firn("topic alter brief -c cleanup.policy=compact");
    await broker.firn("topic create keyless -p 2");
    await broker.firn("produce keyless", "a\nb\n");
    await page.goto("#/topics/keyless");
    await button(page, "Replay").click();
    await fill(dialog(page), { "Destination topic": "brief" }, "Preview");
    await sees(dialog(page), "it has no key, and topic brief is compacted");
    await fill(dialog(page), { "Destination topic": "copy" }, "Preview");
    await sees(dialog(page), "does not exist");
    await field(page, "Create the topic if it does not exist").check();
    await button(page, "Preview").click();
    await sees(dialog(page), "Topic copy will be created with 2 partitions and retention.ms=-1.");
    await button(page, "Copy 2 records").waitFor();
    await examineThemes(page, "replay");
    await page.setViewportSize({ width: 390, height: 800 });
    await examine(page, "replay-narrow");

    // The options change while their preview is on its way.
    await page.route(
      "**/replay*",
      async (route) => (await field(page, "Destination topic").fill("other"), route.continue()),
      { times: 1 },
    );
    await field(page, "Keep timestamps").check();
    await Promise.all([page.waitForResponse(/\/replay/), button(page, "Preview").click()]);
    await button(page, "Preview").and(page.locator("[aria-disabled=false]")).waitFor();
    assert.equal(await dialog(page).locator(".note").count(), 0);
    await button(page, "Preview").click();
    await button(page, "Copy 2 records").click();
    await sees(page, "Copied 2 records to other.");
    assert.equal(await broker.firn("consume other"), "a\nb\n");
    assert.match(await broker.firn("topic describe other"), /retention\.ms\W+-1/);
    assert.doesNotMatch(await broker.firn("topic list"), /copy/);
  },
  { refusals: /404/ },
);

journey("a replay that has failed continues with the rest, also with other options", shop, async (page, broker) => {
  const values = `a\nb\n${"c".repeat(5000)}\nd\n`;
  await broker.firn("produce uneven --compression none", values);
  await broker.firn("topic create narrow -c max.message.bytes=1000");
  await page.goto("#/topics/uneven");
  await button(page, "Replay").click();
  await fill(dialog(page), { "Destination topic": "narrow", "Records per second": "8" }, "Preview");
  await button(page, "Copy 4 records").click();
  await sees(dialog(page), "The replay stopped after copying at least 2 records to narrow.");
  await examine(page, "replay-failed");
  await broker.firn("topic alter narrow -c max.message.bytes=100000");
  await field(page, "Keep timestamps").check();
  await button(page, "Preview").click();
  await button(page, "Copy 2 records").click();
  await sees(page, "Copied 4 records to narrow.");
  assert.equal(await broker.firn("consume narrow"), values);
});

journey(
  "many columns, a syntax error and a long name stay readable",
  shop,
  async (page) => {
    await page.goto(`#/topics/orders?fields=${columns}`);
    await sees(page, "50 found");
    const overflowing = (cells) => cells.filter((it) => it.scrollWidth > it.clientWidth).map((it) => it.textContent);
    assert.deepEqual(await page.locator("th").evaluateAll(overflowing), []);
    assert.ok(await fits(page));
    await examine(page, "columns");

    await page.goto("#/topics");
    await link(page, longName).waitFor();
    assert.deepEqual(await page.locator(".table").first().evaluateAll(overflowing), []);
    await examine(page, "long-name");

    await page.setViewportSize({ width: 390, height: 900 });
    await link(page, longName).click();
    await sees(page, "This topic has no messages.");
    await examine(page, "long-name-narrow");
    assert.ok(await fits(page));
    await page.goto(`#/topics/orders?where=${encodeURIComponent(`${columns.join(" == 1 && ")} = 2`)}`);
    await page.getByRole("alert").locator("pre").scrollIntoViewIfNeeded();
    assert.ok(await page.locator("pre").evaluate((it) => it.scrollLeft > 0));
    await examine(page, "syntax-narrow");
    assert.ok(await fits(page));
  },
  { refusals: /400/ },
);

journey(
  "choices are respected and kept, and a bad number gets a plain message",
  shop,
  async (page) => {
    await page.goto("#/topics/orders");
    for (const name of ["Exact key and header", "Ignore case"]) await field(page, name).check();
    await fill(page, { Key: "order-2", Value: '{"CUSTOMER' }, "Search");
    await shows(page, "Messages", "Key", ["Order-2"]);
    await link(page, "Partitions").click();
    await link(page, "Messages").click();
    await shows(page, "Messages", "Key", ["Order-2"]);

    await field(page, "Time").check();
    await fill(page, { From: "2026-03-01 12:30", Where: "amount > 1" });
    await field(page, "UTC").check();
    await sees(page, "17:30 UTC");
    assert.equal(await field(page, "From").inputValue(), "2026-03-01 17:30");
    assert.equal(await field(page, "Where").inputValue(), "amount > 1");

    await button(page, "Produce").click();
    await fill(dialog(page), { Partition: "99999999999" }, "Send");
    await sees(dialog(page), "partition: use a whole number of at most 2147483647");
  },
  { refusals: /400/ },
);
