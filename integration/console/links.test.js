import assert from "node:assert/strict";
import { button, dialog, examineThemes, journey, lazily, link, sees, serve, shows } from "./harness.js";

const target = lazily(() => serve(["firn.link.poll.ms=200"]));

journey("a link is paused in part, promoted, and shows a producer that stayed at the source", target, async (page) => {
  const [source, { firn }] = await Promise.all([serve(), target()]);
  await source.firn("topic create orders payments");
  await source.firn("produce orders", "a\nb\n");
  await firn(`link create old --from ${source.kafka}`);
  await firn("link status old --wait");
  await page.goto("#/topics/orders");
  await link(page, "link old").click();
  await shows(page, "Topics", "State", ["following", "following"]);
  await button(page, "Pause orders").click();
  await button(dialog(page), "Pause").click();
  await sees(page, "1 of 2 topics paused");
  assert.match(await firn("link status old"), /1 of 2 topics paused/);
  await examineThemes(page, "link-paused");
  await button(page, "Pause").click();
  await button(dialog(page), "Pause").click();
  await shows(page, "Topics", "State", ["paused", "paused"]);
  await button(page, "Resume").click();
  await button(dialog(page), "Resume").click();
  await shows(page, "Topics", "State", ["following", "following"]);
  await button(page, "Promote").click();
  await button(dialog(page), "Promote").click();
  await shows(page, "Topics", "State", ["open", "open"]);
  await source.firn("produce orders", "late\n");
  await sees(page, "Topic orders has grown by 1 record at the source");
  await examineThemes(page, "link");
  await page.goto("#/links");
  await shows(page, "Links", "Warnings", ["1"]);
});
