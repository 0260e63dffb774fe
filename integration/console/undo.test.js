import assert from "node:assert/strict";
import { button, dialog, examineThemes, fill, journey, lazily, link, sees, serve, shows } from "./harness.js";

const tiered = lazily(() => serve(["log.retention.check.interval.ms=200"]));

journey(
  "a deleted topic and hidden records are listed and brought back",
  tiered,
  async (page, broker) => {
    const create = "topic create orders -c remote.storage.enable=true";
    await broker.firn(create);
    await broker.firn("produce orders", "one\ntwo\nthree\n");
    await page.goto("#/topics/orders");
    await button(page, "Delete").click();
    await sees(dialog(page), "It can be brought back");
    await fill(dialog(page), { "Type the topic name to confirm": "orders" }, "Delete topic");

    await shows(page, "Deleted topics", "Name", ["orders"]);
    await broker.firn(create);
    await page.reload();
    await button(page, "Bring back orders").click();
    await sees(dialog(page), "Another topic has its name now.");
    await examineThemes(page, "undo");
    await fill(dialog(page), { Name: "earlier" }, "Bring back");
    await link(page, "earlier").waitFor();

    await broker.firn("topic alter earlier -c retention.ms=1");
    await shows(page, "Hidden records", "Offsets", ["0 to 2"]);
    await button(page, "Bring back the records of earlier").click();
    await button(dialog(page), "Bring back").click();
    await sees(dialog(page).getByRole("alert"), "hidden again");
    await fill(dialog(page), { "Settings to change first": "retention.ms=-1" }, "Bring back");
    await sees(page, "Brought back the hidden records of earlier.");
    assert.equal(await broker.firn("consume earlier -o start:end"), "one\ntwo\nthree\n");
  },
  { refusals: /40[49]/ },
);
