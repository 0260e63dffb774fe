import assert from "node:assert/strict";
import { examineThemes, field, journey, lazily, link, sees, serve, shows } from "./harness.js";

const withRegistry = lazily(() => serve(["firn.registry.listener=127.0.0.1:0"]));

const record = (name, ...fields) => JSON.stringify({ type: "record", name, fields });
const changed = async (page) =>
  (await page.locator("ins, del").allTextContents()).map((line) => line.replace(/\s+/g, " "));

journey(
  "subjects, versions and their differences are shown, and messages are decoded",
  withRegistry,
  async (page, broker) => {
    await page.goto("#/");
    await link(page, "Schemas").click();
    await sees(page, "has no subjects");

    const [id, wide] = ["int", "long"].map((type) => ({ name: "id", type }));
    const total = { name: "total", type: "Money" };
    const note = { name: "note", type: "string", default: "<img src=x>" };
    await broker.firn("schema add shop/money -", record("Money", { name: "cents", type: "long" }));
    for (const fields of [
      [id, total],
      [wide, total],
      [wide, total, note],
    ])
      await broker.firn("schema add orders-value - -r Money=shop/money", record("Order", ...fields));
    await broker.firn("schema add old-value -", 'syntax = "proto3"; message Old {}');
    await broker.firn("schema delete old-value");
    await broker.firn("topic create orders");
    for (const [i, flag] of ["", " --schema-in-header"].entries())
      await broker.firn(`produce orders --schema orders-value:2${flag}`, `{"id":${i},"total":{"cents":250}}`);

    await page.reload();
    await shows(page, "Subjects", "Latest version", [3, 1]);
    await field(page, "Show deleted").check();
    await shows(page, "Subjects", "Status", ["Deleted", "Active", "Active"]);
    await examineThemes(page, "schemas");

    await link(page, "orders-value").click();
    await sees(page, "Changes from version 2 to 3");
    const added = ["+ {", '+ "name": "note",', '+ "type": "string",', '+ "default": "<img src=x>"', "+ }"];
    const widened = ['- "type": "int"', '+ "type": "long"'];
    assert.deepEqual(await changed(page), added);
    await field(page, "Compare with").selectOption("1");
    await sees(page, "Changes from version 1 to 3");
    assert.deepEqual(await changed(page), [...widened, ...added]);
    await examineThemes(page, "subject");
    await link(page, "Version 2").click();
    await sees(page, "Changes from version 1 to 2");
    assert.deepEqual(await changed(page), widened);
    await page.setViewportSize({ width: 400, height: 800 });
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= 400));
    await link(page, "shop/money").click();
    await sees(page, '"name": "cents"');

    await page.goto("#/topics/orders/messages");
    for (const i of [0, 1]) await sees(page, `{"id":${i},"total":{"cents":250}}`);
  },
);
