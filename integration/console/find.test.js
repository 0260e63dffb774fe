import assert from "node:assert/strict";
import {
  button,
  column,
  downloaded,
  examineThemes,
  field,
  fill,
  journey,
  jsonLines,
  lazily,
  sees,
  serve,
  shows,
} from "./harness.js";

const midnight = Date.parse("2026-03-01T00:00:00Z");
const hourMs = 3_600_000;
const failedAbove100 = 'status == "failed" && amount > 100';

// There is one payment an hour for ten days. Every tenth fails.
const payments = lazily(async () => {
  const broker = await serve();
  await broker.firn("topic create payments -c retention.ms=-1");
  const payment = (i) => ({
    key: `order-${i}`,
    value: { status: i % 10 ? "paid" : "failed", amount: i, ...(i === 230 && { note: "=1+1" }) },
    timestamp: midnight + i * hourMs,
  });
  await broker.firn("produce payments -f json", jsonLines(240, payment));
  return broker;
});

journey(
  "an expression selects messages, and its fields become columns, a link and a CSV file",
  payments,
  async (page) => {
    await page.goto("#/topics/payments");
    await fill(page, { Where: 'status == "failed" && amount > 205', Columns: "amount, note" }, "Search");
    await shows(page, "Messages", "amount", [230, 220, 210]);
    assert.deepEqual(await column(page, "Messages", "note"), ["=1+1", "missing", "missing"]);

    const colleague = await page.context().newPage();
    await colleague.goto(page.url());
    await shows(colleague, "Messages", "amount", [230, 220, 210]);
    await colleague.close();

    const lines = String(await downloaded(page, "Download as CSV")).split(/\r?\n/);
    assert.deepEqual(lines, ["amount,note", "210,", "220,", `230,"'=1+1"`, ""]);
  },
);

journey(
  "a mistake in an expression never looks like an empty result",
  payments,
  async (page) => {
    await page.goto("#/topics/payments");
    await fill(page, { Where: 'status = "failed"' }, "Search");
    assert.match(await page.getByRole("alert").locator("pre").textContent(), /^ *status = "failed"\n +\^$/);
    await examineThemes(page, "where-syntax");
    for (const where of ['stauts == "failed"', "status > 100"]) {
      await Promise.all([page.waitForResponse(/where=/), fill(page, { Where: where }, "Search")]);
      await sees(page, "Done: 0 found");
      await sees(page.locator(".note.warning"), where.split(" ")[0]);
      assert.equal(await page.getByText("No messages match").count(), 0);
    }
  },
  { refusals: /400/ },
);

journey("an exact key does not match the keys that contain it", payments, async (page) => {
  await page.goto("#/topics/payments?key=order-23&fields=amount");
  await sees(page, "Done: 11 found");
  await field(page, "Exact key and header").check();
  await button(page, "Search").click();
  await shows(page, "Messages", "amount", [23]);
});

journey("dragging across the histogram sets the time window", payments, async (page) => {
  await page.goto(`#/topics/payments?${new URLSearchParams({ where: failedAbove100, fields: "status,amount" })}`);
  await field(page, "Histogram").check();
  const histogram = page.getByRole("region", { name: "Histogram" });
  await sees(histogram, /^13 messages$/);
  await sees(histogram, "Messages per 3 h");
  await examineThemes(page, "histogram");

  // The bars cover the hours 108 to 231. The drag is from hour 135 to hour 175.
  const box = await histogram.locator(".u-over").boundingBox();
  const at = (hour) => [box.x + (box.width * (hour - 108)) / 123, box.y + box.height / 2];
  await page.mouse.move(...at(136));
  await page.mouse.down();
  await page.mouse.move(...at(175), { steps: 5 });
  await page.mouse.up();
  await shows(page, "Messages", "amount", [140, 150, 160, 170]);
  await sees(histogram, /^4 messages$/);
  assert.match(page.url(), /time=2026-03-06T15%3A00%3A00.000Z.*until=2026-03-08T09%3A00%3A00.000Z/);

  await page.setViewportSize({ width: 375, height: 1300 });
  await examineThemes(page, "histogram-narrow");
  await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
  await histogram.locator(".u-over").click({ position: { x: 1, y: 20 } });
  await shows(page, "Messages", "amount", [140]);
  await page.goBack();
  await shows(page, "Messages", "amount", [140, 150, 160, 170]);
});
