// The console at size. Times are printed, and no test judges them.
import assert from "node:assert/strict";
import { setInterval } from "node:timers/promises";
import { button, field, journey, jsonLines, link, patience, sees, serve } from "./harness.js";

/** timeTo loads an address anew a few times, and says how long after the beginning an element was drawn. */
async function timeTo(page, address, selector) {
  await page.addInitScript((selector) => {
    window.drawn = new Promise((resolve) => {
      const look = () =>
        requestAnimationFrame(document.querySelector(selector) ? () => resolve(performance.now()) : look);
      look();
    });
  }, selector);
  const times = [];
  while (times.length < 3) {
    await page.goto("about:blank");
    await page.goto(address);
    times.push(Math.round(await page.evaluate("drawn")));
  }
  return `${times.join(", ")} ms`;
}

journey(
  "10 000 topics come a page at a time",
  () => serve(),
  async (page, broker, t) => {
    const names = Array.from({ length: 10_000 }, (_, i) => `topic-${String(i).padStart(4, "0")}`);
    for (let i = 0; i < names.length; i += 1000)
      await broker.firn(`topic create ${names.slice(i, i + 1000).join(" ")}`);
    t.diagnostic(
      `the page of 10 000 topics, from the address to its rows: ${await timeTo(page, "#/topics", "tbody tr")}`,
    );
    await button(page, "Next").click();
    await sees(page, "51–100 of 10,000");
    await field(page, "Find a topic").fill("9999");
    await link(page, "topic-9999").waitFor();
    await broker.stop();
  },
  { refusals: /ERR_CONNECTION|ERR_EMPTY/ },
);

const event = (i) => ({
  key: `key-${i % 1000}`,
  value: { number: i, text: "x".repeat(400), list: [1, 2, 3], flag: true },
});

journey(
  "a search shows its first rows before it has read the topic",
  () => serve(),
  async (page, broker, t) => {
    await broker.firn("topic create events");
    await broker.firn("produce events -f json", jsonLines(100_000, event));
    const times = await timeTo(page, "#/topics/events?start=oldest&key=key-777", "tbody tr");
    t.diagnostic(`a search by key in 100 000 records, from the address to its first rows: ${times}`);
    await sees(page, "50 found");
  },
);

const tailSeconds = Number(process.env.FIRN_TAIL_SECONDS ?? 60);

journey(
  `${tailSeconds} s of live messages stay under 150 MB of heap`,
  () => serve(),
  async (page, broker, t) => {
    await broker.firn("topic create events");
    await Promise.all([page.waitForResponse(/start=live/), page.goto("#/topics/events?start=live")]);
    const session = await page.context().newCDPSession(page);
    const producer = broker.begin("produce events -f json");
    let [sent, most] = [0, 0];
    for await (const _ of setInterval(250)) {
      producer.stdin.write(jsonLines(250, () => event(sent++)) + "\n");
      const { usedSize, embedderHeapUsedSize } = await session.send("Runtime.getHeapUsage");
      most = Math.max(most, usedSize + embedderHeapUsedSize);
      if (sent >= 1000 * tailSeconds) break;
    }
    producer.stdin.end();
    assert.equal(await producer.ended, 0);
    await broker.firn("produce events", "the last one\n");
    await sees(page.locator("tbody tr").first(), "the last one");
    t.diagnostic(
      `${sent} records in ${tailSeconds} s: at most ${Math.round(most / 1e6)} MB of heap, script and document`,
    );
    assert.ok(most < 150e6);
    assert.equal(await page.locator("tbody tr").count(), 200);
  },
  { timeout: 3000 * tailSeconds + 5 * patience },
);
