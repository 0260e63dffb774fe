// A search, a live search and a replay with a slow object store, across a change of leader, and with few rights.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { join } from "node:path";
import { after } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  button,
  dialog,
  examine,
  field,
  fill,
  journey,
  lazily,
  patience,
  sees,
  serve,
  shows,
  start,
  temporary,
} from "./harness.js";

const numbers = (count) => Array.from({ length: count }, (_, i) => `${i}\n`).join("");

async function until(what, holds) {
  for (const late = Date.now() + patience; !(await holds()); await sleep(100)) assert.ok(Date.now() < late, what);
}

async function listen(server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server.address().port;
}

async function freePort() {
  const server = createServer();
  const port = await listen(server);
  await once(server.close(), "close");
  return port;
}

/** gate stands between the brokers and their store. While it is closed, it holds the reads of objects. */
const gate = {
  closed: false,
  held: [],
  open: () => ((gate.closed = false), gate.held.splice(0).forEach((pass) => pass())),
};
const proxy = createServer();
after(() => (proxy.close(), proxy.closeAllConnections()));

async function store() {
  const [port, buckets, key] = [await freePort(), temporary(), "of-a-test"];
  mkdirSync(join(buckets, "bucket"));
  start(
    process.env.FIRN_VERSITYGW ?? "bin/tools/versitygw",
    ["--port", `127.0.0.1:${port}`, "--quiet", "posix", buckets],
    { env: { ROOT_ACCESS_KEY: key, ROOT_SECRET_KEY: key } },
  );
  await until("the store starts", () => fetch(`http://127.0.0.1:${port}`).catch(() => false));
  proxy.on("request", async (asked, answer) => {
    const { method, url: path, headers } = asked;
    if (gate.closed && method === "GET" && headers.range) await new Promise((pass) => gate.held.push(pass));
    const onward = request({ host: "127.0.0.1", port, method, path, headers }, (got) =>
      got.pipe(answer.writeHead(got.statusCode, got.headers)),
    );
    asked.pipe(onward.on("error", () => answer.destroy()));
  });
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: key, AWS_SECRET_ACCESS_KEY: key });
  return `s3://bucket/firn?endpoint=http://127.0.0.1:${await listen(proxy)}&region=us-east-1`;
}

// Node 1 is the controller and serves the console. Node 2 leads all topics. Only the store has the remote topics' records.
const cluster = lazily(async () => {
  const controller = `127.0.0.1:${await freePort()}`;
  const common = [
    `firn.object.store=${await store()}`,
    `controller.quorum.voters=1@${controller}`,
    "controller.listener.names=CONTROLLER",
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "log.retention.check.interval.ms=200",
    "log.initial.task.delay.ms=0",
    "firn.tier.cache.bytes=0",
  ];
  const [first, second] = await Promise.all([
    serve([
      ...common,
      "node.id=1",
      "process.roles=broker,controller",
      `listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://${controller}`,
    ]),
    serve([...common, "node.id=2", "process.roles=broker"]),
  ]);
  const remote = ["remote-1", "remote-2", "remote-3"];
  const placed = "--replica-assignment 2:1 -c min.insync.replicas=1";
  await first.firn(`topic create live source copy-1 copy-2 ${placed}`);
  await first.firn(`topic create ${remote.join(" ")} ${placed} -c remote.storage.enable=true -c local.retention.ms=1`);
  await Promise.all([...remote, "source"].map((topic) => first.firn(`produce ${topic}`, numbers(400))));
  await first.firn(`tier upload ${remote.join(" ")}`);
  for (const topic of remote)
    await until(`${topic} is only in the store`, async () => {
      const { partitions } = await (await fetch(new URL(`api/v1/topics/${topic}`, first.url))).json();
      return partitions[0].local_start === "400";
    });
  return { ...first, second };
});

async function open(beside, address) {
  const page = await beside.context().newPage();
  await Promise.all([page.waitForResponse(/\/messages\//), page.goto(address)]);
  return page;
}

async function preview(page, to, rate = "") {
  await button(page, "Replay").click();
  await fill(dialog(page), { "Destination topic": to, "Records per second": rate }, "Preview");
}

journey("a slow store delays a search and a replay, but not a live search", cluster, async (page, broker) => {
  await broker.firn("produce remote-2", "400\n".repeat(200));
  const live = await open(page, "#/topics/remote-1?start=live");
  const replay = await open(page, "#/topics/remote-2");
  await sees(replay, "50 found");
  gate.closed = true;
  await preview(replay, "copy-1");
  await sees(replay, "Counted 0 records");
  await page.goto("#/topics/remote-1?start=oldest&value=399");
  await sees(page, /^read 0 B/);
  await sees(page, "Searching: 0 found");
  await button(page, "Stop").click();
  await sees(page, "No matches so far.");
  await button(page, "Continue").click();
  await broker.firn("produce remote-1", "new\n");
  await shows(live, "Messages", "Value", ["new"]);
  assert.ok(gate.held.length > 0);

  gate.open();
  await sees(page, "Done: 1 found");
  await button(replay, "Copy 600 records").click();
  await sees(replay, "Copied 600 records to copy-1.");
  assert.equal(await broker.firn("consume copy-1"), await broker.firn("consume remote-2"));
});

journey("a search, a live search and a replay continue when their leader is killed", cluster, async (page, broker) => {
  const live = await open(page, "#/topics/live?start=live");
  await broker.firn("produce live", "before\n");
  const replay = await open(page, "#/topics/source");
  await preview(replay, "copy-2", "100");
  await button(replay, "Copy 400 records").waitFor();
  gate.closed = true;
  await page.goto("#/topics/remote-3?start=oldest&value=99");
  await sees(page, /^read 0 B/);
  await button(replay, "Copy 400 records").click();
  await sees(dialog(replay), /Copied [1-9]/);

  await broker.second.stop("SIGKILL");
  gate.open();
  await sees(replay, "Copied 400 records to copy-2.");
  assert.equal(await broker.firn("consume copy-2"), numbers(400));
  await shows(page, "Messages", "Offset", [99, 199, 299, 399]);
  await sees(page, "Done: 4 found");
  await broker.firn("produce live", "after\n");
  await shows(live, "Messages", "Value", ["after", "before"]);
});

const secured = () =>
  serve(
    [
      "listeners=SASL_PLAINTEXT://127.0.0.1:0",
      "inter.broker.listener.name=SASL_PLAINTEXT",
      "sasl.enabled.mechanisms=SCRAM-SHA-512",
      "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "super.users=User:admin",
    ],
    ["admin", "alice"].flatMap((name) => ["--add-scram", `SCRAM-SHA-512=[name=${name},password=${name}-secret]`]),
  );

journey(
  "a user with few rights searches, follows and replays, and is told which right is missing",
  secured,
  async (page, broker) => {
    const config = join(temporary(), "admin.properties");
    writeFileSync(
      config,
      "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=admin\nsasl.password=admin-secret\n",
    );
    const admin = (line, input) => broker.firn(`${line} --command-config ${config}`, input);
    await admin("topic create news drafts salaries");
    await admin("acl add alice --operation read --topic news");
    await admin("acl add alice --operation write --topic drafts --topic fresh");
    await admin("produce news", "a\nb\n");
    await page.goto("#/topics/news?value=a");
    await fill(page, { Name: "alice", Password: "alice-secret" }, "Log in");
    await sees(page, "Done: 1 found");

    await preview(page, "salaries");
    await sees(dialog(page).getByRole("alert"), /not authorized.*write/i);
    await field(page, "Create the topic if it does not exist").check();
    await fill(dialog(page), { "Destination topic": "fresh" }, "Preview");
    await sees(dialog(page).getByRole("alert"), /create topic fresh.*authoriz/i);
    await examine(page, "replay-refused");
    await fill(dialog(page), { "Destination topic": "drafts" }, "Preview");
    await sees(dialog(page), "needs DescribeConfigs");
    await button(page, "Copy 1 record").click();
    await sees(page, "Copied 1 record to drafts.");
    assert.equal(await admin("consume drafts"), "a\n");

    const live = await open(page, "#/topics/news?start=live");
    await admin("produce news", "c\n");
    await shows(live, "Messages", "Value", ["c"]);
    await admin("acl add alice --operation describe --topic news");
    await admin("acl remove alice --operation read --topic news");
    await sees(live, /not authorized|authorization/i);
    await live.getByText("Live: 1 found").waitFor({ state: "detached" });
  },
  { refusals: /40[13]/ },
);
