// The console at size, with the machine to itself. Times are printed, and no test judges them.
import { button, event, field, journey, jsonLines, link, sees, serve } from "./harness.js";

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
    await page.goto("about:blank");
    await broker.stop();
  },
);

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
