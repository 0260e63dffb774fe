// What the journeys share: brokers of the built binary, Chromium, and what no page may ever do.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const tools = createRequire(join(root, ".cache/console/"));
const { env } = process;

export const binary = env.FIRN_BIN ?? join(root, "bin/firn");

/** patience ends a wait that hangs; nothing takes as long. */
export const patience = Number(env.FIRN_PATIENCE_SECONDS ?? 120) * 1000;

const chromium =
  env.FIRN_CHROMIUM ??
  env.PATH.split(delimiter)
    .flatMap((folder) => ["chromium", "chromium-browser"].map((name) => join(folder, name)))
    .find(existsSync);
const skip = !chromium && "Chromium is missing: install it, or name it in FIRN_CHROMIUM";
assert.ok(!skip || env.FIRN_CI !== "1", skip);

const endings = [];
after(async () => {
  for (const end of endings.reverse()) await end();
});

/** lazily makes something when the first journey needs it. */
export function lazily(make) {
  let made;
  return () => (made ??= make());
}

export function temporary() {
  const folder = mkdtempSync(join(tmpdir(), "firn-console-"));
  endings.push(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** start runs a program, which does not outlive the file's tests. */
export function start(program, args, options) {
  const child = spawn(program, args, options);
  child.ended = once(child, "close").then(([status]) => status);
  child.stdin.on("error", () => {}); // its status says why it did not read on
  endings.push(() => (child.kill("SIGKILL"), child.ended));
  return child;
}

/** serve starts a broker on free ports. FIRN_CONSOLE_DIR gives it other files than those it was built with. */
export async function serve(settings = [], flags = []) {
  const all = [
    "listeners=PLAINTEXT://127.0.0.1:0",
    "firn.http.listener=127.0.0.1:0",
    "firn.log.flush.policy=os",
    "offsets.topic.num.partitions=2",
    "group.initial.rebalance.delay.ms=0",
    ...settings,
  ];
  if (env.FIRN_CONSOLE_DIR) flags = ["--console-dir", env.FIRN_CONSOLE_DIR, ...flags];
  const child = start(binary, [
    "serve",
    "-f",
    "json",
    "--data-dir",
    temporary(),
    ...flags,
    ...all.flatMap((setting) => ["--set", setting]),
  ]);
  const log = [];
  const { kafka, console: url } = await new Promise((resolve, reject) => {
    createInterface(child.stderr).on("line", (line) =>
      line.includes('"broker is ready"') ? resolve(JSON.parse(line)) : log.push(line),
    );
    child.ended.then(() => reject(new Error(`the broker has ended:\n${log.join("\n")}`)));
  });
  const begin = (line) => start(binary, [...line.split(" "), "-b", kafka]);
  return {
    url,
    kafka,
    /** begin starts a command of firn against it. */
    begin,
    /** firn runs one to its end, which must be good, and gives its output. */
    async firn(line, input = "") {
      const command = begin(line);
      command.stdin.end(input);
      const [out, err] = await Promise.all(
        [command.stdout, command.stderr].map(async (from) => Buffer.concat(await from.toArray()).toString()),
      );
      assert.equal(await command.ended, 0, `firn ${line.slice(0, 100)}: ${err}`);
      return out;
    },
    stop: (signal) => (child.kill(signal), child.ended),
  };
}

/** jsonLines is input for `firn produce -f json`. */
export const jsonLines = (count, record) =>
  Array.from({ length: count }, (_, i) => JSON.stringify(record(i))).join("\n");

/** event is a record of some 450 bytes. */
export const event = (i) => ({
  key: `key-${i % 1000}`,
  value: { number: i, text: "x".repeat(400), list: [1, 2, 3], flag: true },
});

// Playwright turns Chromium's background networking off. Besides, it can resolve no name and has no proxy.
const browser = lazily(async () => {
  const args = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-proxy-server", "--disable-gpu"];
  const launched = await tools("playwright-core").chromium.launch({
    executablePath: chromium,
    args,
    timeout: patience,
  });
  endings.push(() => launched.close());
  return launched;
});

/**
 * journey is a test with a page of its own, in New York's time. It fails if the page asks another origin, breaks its
 * policy, opens a box or logs an error. Options are those of Playwright's contexts; refusals is a pattern of the
 * failed requests that belong to the journey, which Chromium logs as errors. A page that asks again just as its topic
 * is deleted or its session ends gets such an answer, too.
 */
export function journey(name, place, steps, { refusals, timeout = 5 * patience, ...options } = {}) {
  test(name, { skip, timeout }, async (t) => {
    const [broker, launched] = await Promise.all([place(), browser()]);
    const context = await launched.newContext({
      baseURL: broker.url,
      locale: "en-US",
      timezoneId: "America/New_York",
      viewport: { width: 1280, height: 800 },
      permissions: ["clipboard-read", "clipboard-write"],
      ...options,
    });
    context.setDefaultTimeout(patience);
    const faults = [];
    await context.addInitScript(() =>
      addEventListener("securitypolicyviolation", (event) => console.error(`policy: ${event.violatedDirective}`)),
    );
    context.on(
      "request",
      (request) => new URL(request.url()).origin === new URL(broker.url).origin || faults.push(`asks ${request.url()}`),
    );
    context.on("weberror", (error) => faults.push(error.error().stack));
    context.on("dialog", (box) => (faults.push(`opens a box: ${box.message()}`), box.dismiss()));
    context.on("console", (line) => {
      const meant = line.text().startsWith("Failed to load resource") && refusals?.test(line.text());
      if (line.type() === "error" && !meant) faults.push(`${line.text()} at ${line.location().url}`);
    });
    const page = await context.newPage();
    try {
      await steps(page, broker, t);
      assert.deepEqual(faults, []);
    } catch (error) {
      const shown = (await page.locator("body").innerText()).replace(/\s+/g, " ");
      t.diagnostic(`${page.url()} shows:\n${shown.slice(0, 2500)}\n${faults.join("\n")}`);
      throw error;
    } finally {
      await context.close();
    }
  });
}

// Things are found as people find them: by their role and their words.
export const button = (within, name) => within.getByRole("button", { name, exact: true });
export const link = (within, name) => within.getByRole("link", { name, exact: true });
export const field = (within, label) =>
  within.getByLabel(label, { exact: true }).and(within.locator("input, select, textarea"));
export const dialog = (page) => page.getByRole("dialog");
export const sees = (within, text) => within.getByText(text).filter({ visible: true }).first().waitFor();

/** fill fills fields by their labels, and presses a button. */
export async function fill(within, fields, press) {
  for (const [label, value] of Object.entries(fields)) await field(within, label).fill(value);
  if (press) await button(within, press).click();
}

/** downloaded presses a button, and gives the file that the page saves. */
export async function downloaded(page, name) {
  const [download] = await Promise.all([page.waitForEvent("download"), button(page, name).click()]);
  return readFileSync(await download.path());
}

/** column is the texts under a heading of a table. */
export function column(page, table, head) {
  return page.getByRole("table", { name: table, exact: true }).evaluate((element, head) => {
    const at = [...element.tHead.rows[0].cells].findIndex((cell) => cell.textContent === head);
    return [...element.tBodies[0].rows]
      .filter((row) => row.cells.length > 1)
      .map((row) => row.cells[at].textContent.trim());
  }, head);
}

/** shows waits until a column has these texts. */
export async function shows(page, table, head, want) {
  for (const late = Date.now() + patience; ; await page.evaluate(() => new Promise(requestAnimationFrame))) {
    const got = await column(page, table, head);
    if (JSON.stringify(got) === JSON.stringify(want.map(String)) || Date.now() > late)
      return assert.deepEqual(got, want.map(String));
  }
}

/** examine has axe look at what is shown. With FIRN_SCREENSHOTS=FOLDER it leaves a picture there. */
export async function examine(page, name) {
  await page.locator(".loading").first().waitFor({ state: "detached" });
  if (env.FIRN_SCREENSHOTS) await page.screenshot({ path: join(env.FIRN_SCREENSHOTS, `${name}.png`) });
  if (!(await page.evaluate("'axe' in window"))) await page.evaluate(tools("axe-core").source);
  const { violations } = await page.evaluate("axe.run({ preload: false, resultTypes: ['violations'] })");
  const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
  assert.deepEqual(
    serious.map(({ id, nodes }) => `${name}: ${id}: ${nodes[0].html}: ${nodes[0].failureSummary}`),
    [],
  );
}

/** examineThemes does so in the light and in the dark. */
export async function examineThemes(page, name) {
  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme });
    await examine(page, `${name}-${colorScheme}`);
  }
}
