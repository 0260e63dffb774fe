import assert from "node:assert/strict";
import { setInterval } from "node:timers/promises";
import { event, journey, jsonLines, patience, serve } from "./harness.js";

const tailSeconds = Number(process.env.FIRN_TAIL_SECONDS ?? 60);

journey(
  `${tailSeconds} s of live messages stay under 150 MB of heap`,
  () => serve(),
  async (page, broker, t) => {
    await broker.firn("topic create events");
    await Promise.all([page.waitForResponse(/start=live/), page.goto("#/topics/events?start=live")]);
    const session = await page.context().newCDPSession(page);
    const heapMB = async () => {
      const { usedSize, embedderHeapUsedSize } = await session.send("Runtime.getHeapUsage"); // of script and document
      return Math.round((usedSize + embedderHeapUsedSize) / 1e6);
    };
    const producer = broker.begin("produce events -f json");
    let [sent, most] = [0, 0];
    for await (const _ of setInterval(250)) {
      producer.stdin.write(jsonLines(250, () => event(sent++)) + "\n");
      most = Math.max(most, await heapMB());
      if (sent >= 1000 * tailSeconds) break;
    }
    producer.stdin.end();
    assert.equal(await producer.ended, 0);
    // Each record was either shown or counted as too fast to show.
    await page.waitForFunction((sent) => {
      const counts = document.querySelector(".progress").textContent.match(/[\d,]+(?= found| more arrived)/g);
      const [found, skipped] = counts.map((text) => Number(text.replaceAll(",", "")));
      return found + skipped === sent;
    }, sent);
    // How much garbage there is goes by when Chromium finds time to collect it. What the page keeps is judged.
    await session.send("HeapProfiler.collectGarbage");
    const kept = await heapMB();
    t.diagnostic(`${sent} records in ${tailSeconds} s: ${kept} MB of heap are kept, at most ${most} MB with garbage`);
    assert.ok(kept < 150);
    assert.equal(await page.locator("tbody tr").count(), 200);
  },
  { timeout: 3000 * tailSeconds + 5 * patience },
);
