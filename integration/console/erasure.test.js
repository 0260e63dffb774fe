import { button, dialog, examineThemes, journey, lazily, sees, serve, shows } from "./harness.js";

journey("an erasure is listed with its receipt", lazily(serve), async (page, broker) => {
  await broker.firn("topic create orders -c remote.storage.enable=true");
  await broker.firn("produce orders", "one\ntwo\nthree\n");
  await broker.firn("erase orders --offsets - --wait", "0:1\n");
  await page.goto("#/history");
  await shows(page, "Erasures", "Records removed", ["1"]);
  await button(page, "Receipt").click();
  await sees(dialog(page), "backups and copies of the bucket");
  await examineThemes(page, "erasure");
});
