// Screens say what the commands say, also about damage and about what nobody knows.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import {
  binary,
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
  patience,
  sees,
  serve,
  shows,
  start,
  temporary,
} from "./harness.js";

const hourMs = 3_600_000;
const bucket = temporary();
const node = lazily(() =>
  serve([
    `firn.object.store=file://${bucket}`,
    "firn.tier.checkpoint.interval.ms=1000",
    "firn.backup.interval.ms=0",
    "firn.tier.merge.bytes=0",
    "log.retention.check.interval.ms=500",
  ]),
);

/** until repeats a step until it returns true. */
async function until(step) {
  for (const late = Date.now() + patience; !(await step()); await setTimeout(200))
    assert.ok(Date.now() < late, `never: ${step}`);
}

async function dryRun() {
  const args = ["restore", "--dry-run", "-f", "json", "--store", `file://${bucket}`, "--data-dir", temporary()];
  return JSON.parse(Buffer.concat(await start(binary, args).stdout.toArray()).toString() || "{}");
}

/** examineWidths looks at a screen in both themes, and then at 400 px. */
async function examineWidths(page, name) {
  await examineThemes(page, name);
  await page.setViewportSize({ width: 400, height: 800 });
  await examine(page, `${name}-narrow`);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= 400), `${name} is wider`);
  await page.setViewportSize({ width: 1280, height: 800 });
}

journey("missing segments count as in a dry run, and each finding has its state", node, async (page, broker) => {
  const api = async (path) => (await page.request.get(`api/v1/${path}`)).json();
  await broker.firn("topic create evicted kept -p 1 -c remote.storage.enable=true -c retention.ms=-1");
  await broker.firn("topic alter evicted -c local.retention.ms=1");
  for (const [topic, records] of [
    ["evicted", 10],
    ["evicted", 20],
    ["evicted", 40],
    ["kept", 7],
  ]) {
    await broker.firn(`produce ${topic}`, "a\n".repeat(records));
    await broker.firn(`tier upload ${topic}`);
  }
  await until(async () => (await api("topics/evicted")).partitions[0].local_start === "70");
  await broker.firn("group seek late evicted --to 15 --execute");
  await until(async () => (await dryRun()).groups > 0);
  await page.goto("#/groups");
  assert.match((await column(page, "Groups", "Lag (time)"))[0], /^≥ /);
  await page.goto("#/restore");
  await page.locator(".health.good").waitFor();

  const remove = async (topic, index) => {
    const { entries } = await api(`tier/${topic}`);
    rmSync(join(bucket, entries[index].key));
  };
  // A restore would otherwise go back to one of these checkpoints, which are only seconds old.
  const checkpoints = readdirSync(bucket, { recursive: true })
    .filter((key) => key.endsWith(".ckpt"))
    .sort();
  for (const key of checkpoints.slice(0, -1)) rmSync(join(bucket, key), { force: true });
  await remove("evicted", 1);
  await button(page, "Refresh").click();
  await sees(page.locator(".health.bad"), "20 offsets would be lost.");
  const { state, lost_offsets } = await dryRun();
  assert.deepEqual([state, lost_offsets], ["damaged", 20]);
  await shows(page, "Topics after a restore", "Records lost", ["≤ 20", "0"]);
  await shows(page, "Topics after a restore", "Records restored", ["≤ 50", "≤ 7"]);
  await shows(page, "Problems in the bucket", "Partition", ["evicted-0"]);
  assert.doesNotMatch(await page.locator(".health").innerText(), /would be exact/);
  await examineWidths(page, "restore-damaged");

  await remove("kept", 0);
  await link(page, "Verify the bucket").click();
  await button(page, "Verify the bucket").click();
  await button(dialog(page), "Verify").click();
  const row = (topic) => page.getByRole("table", { name: "Findings" }).getByRole("row", { name: topic });
  await sees(row("kept-0"), /^resolved$/);
  await sees(row("evicted-0"), /^open$/);
  await sees(page, "If an object stays damaged, put it back");
  await sees(page, "at depth tails");
  await row("kept-0").scrollIntoViewIfNeeded();
  await examineWidths(page, "findings");

  await broker.firn("tier verify kept");
  await page.reload();
  await sees(page, "It covers kept");
  await sees(page.getByRole("row", { name: "evicted" }), "1 finding");
  await sees(page, "offsets 10 to 29 of evicted-0");
  await examine(page, "damage");
});

journey("a reset reads a date as a search does, and drops a preview for other options", node, async (page, broker) => {
  await broker.firn("topic create flights -p 1 -c retention.ms=-1");
  const flight = (i) => ({ value: i, timestamp: Date.UTC(2013, 0, 1 + i, 12) });
  await broker.firn("produce flights -f json", jsonLines(30, flight));
  await broker.firn("group seek planner flights --to 20 --execute");
  await page.goto("#/groups/planner");
  await button(page, "Reset offsets").click();

  let resolve;
  const changed = new Promise((done) => (resolve = done));
  await page.route(/reset\?to=start/, (route) => changed.then(() => route.continue()));
  await button(page, "Preview").click();
  await field(page, "Reset to").selectOption("time");
  resolve();
  await dialog(page).locator("button.primary[aria-disabled=false]").waitFor();
  assert.equal(await dialog(page).getByRole("table").count(), 0, "the preview of Earliest is shown for a time");

  await fill(dialog(page), { Time: "14 Jan" }, "Preview");
  await sees(dialog(page), "Jan 14, 2013, 00:00 EST");
  await shows(page, "Reset preview", "Effect", ["rewinds 7"]);
  await fill(dialog(page), { Time: "14 Jan 2014" }, "Preview");
  await sees(dialog(page), "No record is that new");
  await examineThemes(page, "reset-time");
});

journey(
  "a setting takes units, and asks before it removes records",
  node,
  async (page, broker) => {
    const retention = async () => /retention\.ms\W+(\S+)/.exec(await broker.firn("topic describe visits"))[1];
    await broker.firn("topic create visits -p 1 -c retention.ms=-1");
    await broker.firn(
      "produce visits -f json",
      jsonLines(5, (i) => ({ value: i, timestamp: Date.now() - hourMs })),
    );
    await page.goto("#/topics/visits/settings?search=retention.ms");
    await button(page, "Change retention.ms").click();
    await fill(dialog(page), { Value: "604800" }, "Save");
    await sees(dialog(page), "write 7d");
    await fill(dialog(page), { Value: "3d" }, "Save");
    await sees(page.getByRole("table"), "259200000 3 d");

    await button(page, "Change retention.ms").click();
    const before = await retention();
    await fill(dialog(page), { Value: "30" }, "Save");
    await sees(dialog(page), "Retention would remove about 5 of 5 records, those older than 30ms");
    await examineThemes(page, "retention");
    await fill(dialog(page), { Value: "40" }, "Save"); // the consent was for another value
    await sees(dialog(page), "older than 40ms");
    assert.equal(await retention(), before);
    await button(page, "Save and remove records").click();
    await sees(page, "Set retention.ms to 40.");
    assert.notEqual(await retention(), before);
  },
  { refusals: /400/ },
);

journey("a very long name leaves room for the other columns", node, async (page, broker) => {
  const name = "a".repeat(249);
  await broker.firn(`topic create ${name} -c remote.storage.enable=true`);
  await broker.firn(`group seek ${name} ${name} --to start --execute`);
  for (const screen of ["topics", "groups", `groups/${name}`, "history", "restore"]) {
    await page.goto(`#/${screen}`);
    const table = page.locator(".table", { hasText: name }).first();
    assert.ok(await table.evaluate((box) => box.scrollWidth <= box.clientWidth), `${screen} needs scrolling`);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${screen} is wider`);
    if (screen === "topics") await examine(page, "long-name");
  }
});

const three = lazily(async () => {
  const servers = [1, 2, 3].map(() => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  const store = temporary();
  const member = (port, i) =>
    serve([
      `node.id=${i + 1}`,
      `listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:${port}`,
      "controller.listener.names=CONTROLLER",
      `controller.quorum.voters=${ports.map((port, i) => `${i + 1}@127.0.0.1:${port}`)}`,
      `firn.object.store=file://${store}`,
      "firn.tier.checkpoint.interval.ms=1000",
    ]);
  const [first, ...others] = await Promise.all(ports.map(member));
  return { ...first, others };
});

journey(
  "with two of three nodes down, what they know is unknown, not zero",
  three,
  async (page, broker) => {
    await broker.firn("topic create orders -p 3 -c remote.storage.enable=true");
    await broker.firn(
      "produce orders -f json",
      jsonLines(9, (i) => ({ value: i, partition: i % 3 })),
    );
    await until(async () => (await (await page.request.get("api/v1/restore")).json()).topics[0]?.fate === "restored");
    await Promise.all(broker.others.map((other) => other.stop("SIGKILL")));

    await page.goto("#/topics");
    for (const head of ["Records", "Records/s", "Local size"]) await shows(page, "Topics", head, ["–"]);
    await page.goto("#/groups");
    await sees(page, "Unknown, because some brokers did not respond.");
    await page.goto("#/history");
    await shows(page, "Tiered topics", "Data location", ["unknown"]);
    await page.goto("#/restore");
    await sees(page.locator(".health.warning"), "How many records would be lost is unknown.");
    await shows(page, "Topics after a restore", "Records lost", ["unknown"]);
    await examine(page, "restore-unknown");
    await page.goto("#/");
    await shows(page, "Brokers", "State", ["active", "no response", "no response"]);
    await examine(page, "overview-unknown");
  },
  { refusals: /503/ },
);
