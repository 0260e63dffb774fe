import assert from "node:assert/strict";
import {
  button,
  column,
  dialog,
  downloaded,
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

const noon = Date.parse("2026-03-01T17:00:00Z"); // in New York
const range = (from, count, step = 1) => Array.from({ length: count }, (_, i) => from + i * step);
const offsets = (page, want) => shows(page, "Messages", "Offset", want);
const open = (page, offset) => button(page, `Open offset ${offset} of partition 0`).click();
const whole = (page, name) => dialog(page).getByRole("group", { name, exact: true });

const shop = lazily(async () => {
  const broker = await serve();
  await broker.firn("topic create orders copies odd large live -c retention.ms=-1 -c max.message.bytes=8000000");
  const order = (i) => ({
    key: `customer-${i % 10}`,
    value: `{"order":${i},"id":12345678901234567890}`,
    timestamp: noon + i * 60_000,
  });
  await broker.firn("produce orders -f json", jsonLines(120, order));
  return broker;
});

journey("the newest messages come first, and more on demand", shop, async (page) => {
  await page.goto("#/topics/orders");
  await offsets(page, range(119, 50, -1));
  await button(page, "More").click();
  await offsets(page, range(119, 100, -1));
  await button(page, "More").click();
  await sees(page, "Done: 120 found");
  assert.equal(await button(page, "More").count(), 0);

  await open(page, 119);
  assert.match(await whole(page, "Value").textContent(), /\n +"id": 12345678901234567890\n/);
  await examineThemes(page, "message");
  await field(page, "Hex").check();
  await sees(dialog(page), /^000000 {2}7b 22 6f/);
  await field(page, "Auto").check();
  await link(page, "Find this key").click();
  await offsets(page, range(119, 12, -10));
});

journey("a search begins at an offset or a time, and its address means the same in Tokyo", shop, async (page) => {
  await page.goto("#/topics/orders");
  await field(page, "Oldest").check();
  await offsets(page, range(0, 50));
  await field(page, "Offset").check();
  await fill(page, { "From offset": "117" }, "Search");
  await offsets(page, [117, 118, 119]);

  await field(page, "Time").check();
  await fill(page, { From: "soon" }, "Search");
  await sees(page.getByRole("alert"), "“soon” is not a valid time");
  await fill(page, { From: "2026-03-01 12:30", Until: "12:33" }, "Search");
  await shows(
    page,
    "Messages",
    "Time",
    [30, 31, 32].map((minute) => `Mar 1, 2026, 12:${minute}:00.000 EST`),
  );
  await field(page, "UTC").check();
  await sees(page, "Mar 1, 2026, 17:30:00.000 UTC");
  assert.equal(await field(page, "From").inputValue(), "2026-03-01 17:30");

  const tokyo = await page.context().browser().newPage({ timezoneId: "Asia/Tokyo" });
  await tokyo.goto(page.url());
  await offsets(tokyo, [30, 31, 32]);
  await tokyo.close();
  await page.goBack();
  await offsets(page, [117, 118, 119]);
});

journey(
  "what a search finds is copied as a command, downloaded and replayed",
  shop,
  async (page, broker) => {
    await page.goto("#/topics/orders?start=oldest");
    await field(page, "Regular expressions").check();
    await fill(page, { Value: "(" }, "Search");
    await page.getByRole("alert").waitFor();
    await fill(page, { Key: "-[37]$", Value: '"order":1\\d,' }, "Search");
    await offsets(page, [13, 17]);
    // The confirmation disappears after two seconds, so the page records it.
    await button(page, "Copy as command").evaluate((it) =>
      new MutationObserver(() => (window.said ??= it.dataset.said)).observe(it, { attributeFilter: ["data-said"] }),
    );
    await button(page, "Copy as command").click();
    assert.equal(await (await page.waitForFunction(() => window.said)).jsonValue(), "Copied");
    assert.match(await page.evaluate(() => navigator.clipboard.readText()), /^firn consume .*orders.*--filter-key/);
    assert.equal((await downloaded(page, "Download all")).toString().trim().split("\n").length, 2);

    await button(page, "Replay").click();
    await fill(dialog(page), { "Destination topic": "copies" }, "Preview");
    await button(page, "Copy 2 records").waitFor();
    assert.equal(await broker.firn("consume copies"), "");
    await button(page, "Copy 2 records").click();
    await sees(page, "Copied 2 records to copies.");
    assert.match(await broker.firn("consume copies"), /^{"order":13,.*\n{"order":17,.*\n$/);
  },
  { refusals: /400/ },
);

const history = lazily(async () => {
  const broker = await serve();
  await broker.firn("topic create history -c retention.ms=-1");
  await broker.firn("topic create recent");
  await broker.firn("produce history --timestamp 2013-01-31", "kept\n");
  // The second record is invalid, so the transaction is aborted.
  await assert.rejects(broker.firn("produce history -f json --sync --transactional-id t", '{"value":"aborted"}\n{'));
  return broker;
});

journey("aborted records are shown only on request", history, async (page) => {
  await page.goto("#/topics/history?start=oldest");
  await sees(page, "Done: 1 found");
  await field(page, "Aborted and open transactions").check();
  await button(page, "Search").click();
  await offsets(page, [0, 1]);
  await open(page, 1);
  assert.match(await whole(page, "Value").textContent(), /aborted/);
});

journey("a replay of records that the destination would delete must be forced", history, async (page, broker) => {
  await page.goto("#/topics/history?start=oldest");
  await button(page, "Replay").click();
  await fill(dialog(page), { "Destination topic": "recent" }, "Preview");
  await button(page, "Copy 1 record").waitFor();
  await field(page, "Keep timestamps").check();
  await button(page, "Preview").click();
  await sees(dialog(page), /or force the replay/);
  assert.equal(await broker.firn("consume recent"), "");
  await field(page, "Force, even if the destination would delete or misread records").check();
  assert.equal(await dialog(page).getByRole("alert").count(), 0);
  await button(page, "Preview").click();
  await sees(dialog(page).locator(".warning"), "can delete a record of 2013-01-31");
  await button(page, "Copy 1 record").click();
  await sees(page, "Copied 1 record to recent.");
});

// This broker reads so slowly that the search would take minutes.
const slow = () => serve(["firn.console.search.bytes.per.second=100000"]);

journey("a long search shows its progress, stops and goes on", slow, async (page, broker) => {
  const record = (i) => ({ value: (i === 3 ? "needle" : "hay").padEnd(1000, ".") });
  await broker.firn("topic create stack");
  await broker.firn("produce stack -f json --batch-size 16384", jsonLines(30_000, record));
  await page.goto("#/topics/stack?start=oldest&value=needle");
  await offsets(page, [3]);
  await sees(page, /read .* of about .*iB, .*\/s/);
  for (const stop of [() => button(page, "Stop").click(), () => page.keyboard.press("Escape")]) {
    await Promise.all([page.waitForEvent("requestfailed"), stop()]);
    await sees(page, "Stopped: 1 found");
    await Promise.all([page.waitForResponse(/cursor=/), button(page, "Continue").click()]);
  }
  await offsets(page, [3]);
});

journey("a live search shows what is produced, here or elsewhere", shop, async (page, broker) => {
  await broker.firn("produce live", "before\n");
  await page.goto("#/topics/live");
  await Promise.all([page.waitForResponse(/start=live/), field(page, "Live").check()]);
  await sees(page, "Waiting for new messages.");
  await broker.firn("produce live", "one\ntwo\n");
  await shows(page, "Messages", "Value", ["two", "one"]);
  await button(page, "Produce").click();
  await fill(dialog(page), { Key: "k", Value: "three", Headers: "from=console" });
  await examineThemes(page, "produce");
  await button(page, "Send").click();
  await sees(page, "Produced the message at offset 3 of partition 0.");
  await offsets(page, [3, 2, 1]);
  await open(page, 3);
  await shows(page, "Headers", "Value", ["console"]);
});

journey("a message of 5 MB is shown in part and downloaded whole", shop, async (page, broker) => {
  const value = JSON.stringify({ numbers: range(1_000_000, 625_000) });
  await broker.firn("produce large -f raw --batch-size 8000000", value);
  await page.goto("#/topics/large");
  await sees(page.getByRole("table"), "4.77 MiB");
  await open(page, 0);
  await sees(page, "The download has all 4.77 MiB.");
  assert.ok((await whole(page, "Value").textContent()).length <= 64 << 10);
  assert.ok((await downloaded(page, "Download value")).equals(Buffer.from(value)));
});

journey("markup, invalid UTF-8, null and empty are each shown as what they are", shop, async (page, broker) => {
  const markup = '<script>alert(1)</script><img src="x" onerror="alert(2)"><a href="javascript:alert(3)">x</a>';
  const records = [
    { key: markup, value: markup },
    { key: null, value: null },
    { key: "", value: "" },
    { key: "null", value: "null" },
  ];
  await broker.firn(
    "produce odd -f json",
    jsonLines(records.length, (i) => records[i]),
  );
  await broker.firn("produce odd -K : -D \\n", Buffer.from([0x41, 0xff, 0xed, 0xa0, 0x80, 0x3a, 0xc3, 0x28, 0x0a]));
  await page.goto("#/topics/odd?start=oldest");
  await shows(page, "Messages", "Key", [markup, "null", "empty", "null", "hex41 ff ed a0 80"]);
  assert.deepEqual(await column(page, "Messages", "Value"), [markup, "null", "empty", "null", "hexc3 28"]);
  assert.deepEqual(await page.locator("td.key em").allTextContents(), ["null", "empty"]);
  await open(page, 0);
  assert.equal(await whole(page, "Key").textContent(), markup);
  assert.equal(await page.locator("main :is(script, img, td a, pre a)").count(), 0);
});

journey("the gaps of compaction and the markers of transactions are told from messages", shop, async (page, broker) => {
  await broker.firn(
    "topic create stock -c cleanup.policy=compact -c segment.ms=1000 -c min.cleanable.dirty.ratio=0.01",
  );
  const record = (i) => ({ key: i === 0 ? "skis" : "boots", value: String(i), timestamp: noon });
  await broker.firn("produce stock -f json", jsonLines(5, record));
  await broker.firn("produce stock -K : --transactional-id t", "poles:1\n");
  await broker.firn(`topic compact stock --http ${new URL(broker.url).host}`);
  await page.goto("#/topics/stock?start=oldest");
  await offsets(page, [0, 4, 5]);
  await sees(page, "3 offsets without a record");
  await field(page, "Transaction markers").check();
  await button(page, "Search").click();
  await shows(page, "Messages", "Value", ["0", "4", "1", "commit marker"]);
  await examineThemes(page, "gaps");
});
