import { button, dialog, examineThemes, journey, lazily, sees, serve, shows } from "./harness.js";

const tiered = lazily(() => serve(["firn.tier.gc.grace.ms=1000"]));

journey("an erasure is listed with its receipt", tiered, async (page, broker) => {
  await broker.firn("topic create orders -c remote.storage.enable=true");
  await broker.firn("produce orders", "one\ntwo\nthree\n");
  await broker.firn("erase orders --offsets - --wait", "0:1\n");
  await page.goto("#/history");
  await shows(page, "Erasures", "Records removed", ["1"]);
  await button(page, "Receipt").click();
  await sees(dialog(page), "copies of the bucket");
  await examineThemes(page, "erasure");
});
