import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import {
  button,
  column,
  dialog,
  examine,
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
  temporary,
} from "./harness.js";

const hourMs = 3_600_000;

const shop = lazily(async () => {
  const broker = await serve([
    "firn.tier.checkpoint.interval.ms=1000",
    "firn.console.prices=currency=USD,gb_month=0.023,writes=0.005,reads=0.0004",
  ]);
  await broker.firn("topic create orders -p 2 -c remote.storage.enable=true -c retention.ms=-1 -c segment.ms=86400000");
  await broker.firn("topic create payments payments-old customers -c cleanup.policy=compact");
  const order = (i) => ({
    key: `customer-${i % 7}`,
    partition: i % 2,
    value: { order: i, item: "skis", paid: true },
    timestamp: Date.now() - (200 - i) * hourMs,
  });
  await broker.firn("produce orders -f json --batch-size 512", jsonLines(200, order));
  await broker.firn("produce payments -K :", "a:1\nb:2\n");
  for (const group of ["billing", "audit/eu%20#1"])
    await broker.firn(`group seek ${group} orders payments --to 2 --execute`);
  await broker.firn("quota set --user alice producer_byte_rate=10m");
  return broker;
});

/** screens are the addresses of all screens, each with words that it has once its data is there. */
const screens = {
  overview: ["#/", "Show as table"],
  topics: ["#/topics", "customers"],
  messages: ["#/topics/orders?start=time&time=-6h", /Done: \d found/],
  partitions: ["#/topics/orders/partitions", "Local start offset"],
  "topic-groups": ["#/topics/orders/groups", "Lag (time)"],
  settings: ["#/topics/orders/settings?search=retention", "retention.bytes"],
  "topic-access": ["#/topics/orders/access", "No ACLs apply to this topic."],
  groups: ["#/groups", "billing"],
  group: ["#/groups/billing", "The group has no active members"],
  history: ["#/history", "Data location"],
  "topic-history": ["#/history/orders", "Savings from a shorter retention"],
  restore: ["#/restore", "Checkpoints in the bucket"],
  links: ["#/links", "No links."],
  users: ["#/access", "There are no users."],
  acls: ["#/access/acls", "ACLs are not enforced"],
  check: ["#/access/check", "Resource name"],
  quotas: ["#/access/quotas", "10 MiB/s"],
  denials: ["#/access/denials", "No requests were denied recently."],
};

async function visitAll(page, visit) {
  for (const [name, [address, words]] of Object.entries(screens)) {
    await page.goto(address);
    await sees(page.getByRole("main"), words);
    await visit(name);
  }
}

journey("a topic is found by a part of its name, and lists are sorted", shop, async (page) => {
  await page.goto("");
  await link(page.getByRole("navigation"), "Topics").click();
  await button(page, "Partitions").click();
  await shows(page, "Topics", "Partitions", [2, 1, 1, 1]);
  await button(page, "Name").click();
  await field(page, "Find a topic").fill("PAY");
  await shows(page, "Topics", "Name", ["payments compacted", "payments-old compacted"]);
  await field(page, "Find a topic").fill("offsets");
  await sees(page, "No results for “offsets”.");
  await field(page, "Show internal topics (1)").check();
  await link(page, "__consumer_offsets").click();
  await sees(page.getByRole("table"), "62 69 6c 6c 69 6e 67"); // billing
  assert.equal(await page.title(), "__consumer_offsets · firn");
});

journey(
  "a topic is created, changed, and deleted by its name",
  shop,
  async (page, broker) => {
    await page.goto("#/topics");
    await button(page, "Create topic").click();
    await fill(dialog(page), { Name: "no spaces" }, "Create");
    await dialog(page).getByRole("alert").waitFor();
    await field(page, "Keep records forever").check();
    await examineThemes(page, "create");
    await fill(dialog(page), { Name: "returns", Partitions: "3" }, "Create");
    await sees(page, "This topic has no messages.");

    await link(page, "Partitions").click();
    await button(page, "Add partitions").click();
    await button(page, "Add").click();
    await shows(page, "Partitions", "Partition", [0, 1, 2, 3]);
    await link(page, "Settings").click();
    await button(page, "Change retention.ms").click();
    assert.equal(await field(dialog(page), "Value").inputValue(), "-1");
    await fill(dialog(page), { Value: "172800000" }, "Save");
    await sees(page.getByRole("table"), "172800000 2 d");

    await button(page, "Delete").click();
    await sees(dialog(page), "No active group consumes this topic.");
    await field(page, "Type the topic name to confirm").fill("return");
    await page.keyboard.press("Enter");
    await examineThemes(page, "delete");
    assert.match(await broker.firn("topic list"), /returns/);
    await fill(dialog(page), { "Type the topic name to confirm": "returns" }, "Delete topic");
    await link(page, "customers").waitFor();
    assert.doesNotMatch(await broker.firn("topic list"), /returns/);
  },
  { refusals: /40[04]/ },
);

journey(
  "a group is reset after a preview, and loses its offsets of one topic",
  shop,
  async (page) => {
    await page.goto("#/groups");
    await link(page, "audit/eu%20#1").click();
    await shows(page, "Partitions", "Lag (records)", [98, 98, 0]);
    assert.match((await column(page, "Partitions", "Lag (time)")).join(), /^8\.\d d,8\.\d d,0 s$/);
    await button(page, "Reset offsets").click();
    await button(page, "Preview").click();
    await shows(page, "Reset preview", "Effect", Array(3).fill("rewinds 2"));
    await field(page, "Reset to").selectOption("time");
    await field(page, "Topic").selectOption("orders");
    await fill(dialog(page), { Time: "-20h30m" }, "Preview");
    await shows(page, "Reset preview", "Effect", ["skips 88", "skips 88"]);
    await examineThemes(page, "reset");
    assert.match(await page.locator("main > section table").innerText(), /\b98\b/, "the preview has moved the group");
    await button(page, "Reset 2 partitions").click();
    await shows(page, "Partitions", "Committed", [90, 90, 2]);

    await button(page, "Delete offsets").click();
    await fill(dialog(page), { "Type the topic name to confirm": "orders" }, "Delete offsets");
    await shows(page, "Partitions", "Topic", ["payments"]);
    await button(page, "Delete").click();
    await fill(dialog(page), { "Type the group name to confirm": "audit/eu%20#1" }, "Delete group");
    await shows(page, "Groups", "Name", ["billing"]);
  },
  { refusals: /404/ },
);

journey(
  "a group with a member shows it, and keeps the offsets that it reads by",
  shop,
  async (page, broker) => {
    const consumer = broker.begin("consume payments --group billing --commit none --follow");
    await page.goto("#/groups/billing");
    await shows(page, "Members", "Partitions", [1]);
    await shows(page, "Partitions", "Consumer", ["unassigned", "unassigned", "firn at 127.0.0.1"]);
    await examineThemes(page, "members");
    await button(page, "Delete offsets").click();
    await field(page, "Topic").selectOption("payments");
    await fill(dialog(page), { "Type the topic name to confirm": "payments" }, "Delete offsets");
    await sees(dialog(page).getByRole("alert"), "GROUP_SUBSCRIBED_TO_TOPIC");
    consumer.kill("SIGINT");
    await consumer.ended;
  },
  { refusals: /409/ },
);

journey("history is sealed, priced, verified and pinned, and a restore is foreseen", shop, async (page) => {
  await page.goto("#/history");
  await link(page, "orders").click();
  await button(page, "Seal now").click();
  await button(page, "Seal").click();
  await page.getByRole("img", { name: /remote and local from/ }).waitFor();
  await sees(page, "< 0.01 USD");
  await button(page, "Pin").click();
  await button(dialog(page), "Pin").click();
  await button(page, "End").click();
  await button(page, "End the pin").click();
  await sees(page, "Ended the pin.");
  await button(page, "Verify").click();
  await button(dialog(page), "Verify").click();
  await sees(page, "Started the verification, at depth tails.");
  await page.goto("#/history");
  await sees(page, /2 of 2 partitions, no findings\. It covers orders, at depth tails/);
  await link(page, "Restore").click();
  await sees(page, /^firn restore /);
  await sees(page, "restored empty: not tiered");
  await sees(page, /^The bucket is a directory/);
});

async function packedShop() {
  const broker = await serve();
  await broker.firn("topic create orders -p 1 -c remote.storage.enable=true");
  await broker.firn("produce orders --compression none", "a pair of skis\n".repeat(1000));
  return broker;
}

journey("a packed topic shows its size before packing, and can be pinned", packedShop, async (page) => {
  await page.goto("#/history/orders");
  await button(page, "Seal now").click();
  await button(page, "Seal").click();
  await page.getByRole("columnheader", { name: "Before packing" }).waitFor();
  await button(page, "Pin").click();
  await button(dialog(page), "Pin").click();
  await sees(page, /^Pinned the objects of orders/);
});

journey("each screen is accessible in the light and in the dark, which follow the system", shop, async (page) => {
  await visitAll(page, (name) => examineThemes(page, name));
  const ground = () =>
    page.evaluate(() => Number(/\d+/.exec(getComputedStyle(document.documentElement).backgroundColor)));
  assert.ok((await ground()) > 200);
  await page.emulateMedia({ colorScheme: "dark" });
  assert.ok((await ground()) < 50);
});

journey(
  "each screen fits 400 px",
  shop,
  async (page) => {
    const fits = async (name) =>
      assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= 400), `${name} is wider`);
    await visitAll(page, async (name) => {
      await fits(name);
      if (["overview", "topics", "messages", "history"].includes(name)) await examine(page, `${name}-narrow`);
    });
    await page.goto("#/topics/orders?open=1:7");
    await sees(dialog(page), '"skis"');
    await examine(page, "message-narrow");
    assert.ok(await dialog(page).evaluate((box) => box.scrollWidth <= box.clientWidth && box.offsetWidth <= 400));
  },
  { viewport: { width: 400, height: 800 } },
);

journey("the keyboard alone leads to a message and back", shop, async (page) => {
  const { keyboard } = page;
  const focused = (element) =>
    element.evaluate((it) => it === document.activeElement && getComputedStyle(it).outlineStyle !== "none");
  const reach = async (element, key = "Tab") => {
    for (let presses = 0; !(await focused(element)); presses++) {
      assert.ok(presses < 40, `${key} does not lead to ${element}`);
      await keyboard.press(key);
    }
    await keyboard.press("Enter");
  };
  await page.goto("");
  await reach(link(page.getByRole("navigation"), "Topics"), "Shift+Tab");
  await link(page, "customers").waitFor();
  await keyboard.type("/ord");
  await shows(page, "Topics", "Name", ["orders tiered"]);
  await reach(link(page, "orders"));
  await field(page, "Key").waitFor();
  await keyboard.type("/customer-3\n");
  await sees(page, "Done: 29 found");
  const row = button(page, "Open offset 96 of partition 0");
  await reach(row);
  await sees(dialog(page), "192");
  await keyboard.press("Escape");
  await dialog(page).waitFor({ state: "detached" });
  assert.ok(await focused(row), "the focus has not come back");
  await sees(page.getByRole("status"), "Done: 29 found");
});

journey(
  "the page says so when a topic is not there, and when the broker has gone",
  () => serve(),
  async (page, broker) => {
    await page.goto("#/topics/%E0nothing");
    await sees(page.getByRole("alert"), "nothing");
    await link(page.getByRole("navigation"), "Topics").click();
    await sees(page, "There are no topics that you are authorized to view.");
    await broker.stop();
    await sees(page.getByRole("alert"), /The broker is not responding.*The data below may be out of date/);
  },
  { refusals: /40[04]|ERR_CONNECTION|ERR_EMPTY/ },
);

async function withOtherFiles() {
  const folder = temporary();
  await assert.rejects(serve([], ["--console-dir", folder]), /has no index.html/);
  const html = '<link rel="icon" href="data:,">from a checkout';
  writeFileSync(`${folder}/index.html`, html);
  writeFileSync(`${folder}/index.html.gz`, gzipSync(html));
  return serve([], ["--console-dir", folder]);
}

journey("--console-dir serves the files of a checkout", withOtherFiles, async (page) => {
  await page.goto("");
  await sees(page, "from a checkout");
});

const withoutRoom = () => serve([`firn.log.dirs.reserve.bytes=${2 ** 52}`]);

journey("the overview says what is not well, and what to do", withoutRoom, async (page) => {
  await page.goto("");
  await sees(page.getByRole("listitem").filter({ hasText: "critical" }), /free|space|full/);
  await examineThemes(page, "trouble");
});
