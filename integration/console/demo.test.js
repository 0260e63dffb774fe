import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { createInterface } from "node:readline";
import { binary, column, field, fill, journey, sees, start, temporary } from "./harness.js";

/** demo runs `firn demo --keep` on a terminal, which script makes, up to the line with an address. */
async function demo() {
  const env = { ...process.env, TMPDIR: temporary(), FIRN: binary, SHELL: "/bin/sh" };
  const terminal = start("script", ["--quiet", "--return", "--command", 'exec "$FIRN" demo --keep', "/dev/null"], {
    env,
  });
  const said = [];
  for await (const line of createInterface(terminal.stdout)) {
    if (/^ +http:/.test(line)) return { url: line.trim(), terminal, folder: env.TMPDIR };
    said.push(line);
  }
  assert.fail(`the demo ends without an address:\n${said.slice(-30).join("\n")}`);
}

journey(
  "a newcomer gets from the demo to one aircraft's flights of 14 January",
  demo,
  async (page, { url, terminal, folder }) => {
    await page.goto(url);
    await sees(page, "50 found");
    await field(page, "Time").check();
    await fill(page, { From: "14 January", Until: "14 January", Key: "N730MQ" }, "Search");
    await sees(page, "Done: 3 found");
    const flights = (await column(page, "Messages", "Value")).map((value) => JSON.parse(value));
    assert.deepEqual(
      flights.map(({ flight, to }) => `${flight} ${to}`),
      ["4558 CLE", "4475 RDU", "4555 CMH"],
    );

    if (process.env.FIRN_PICTURE) {
      await page.mouse.move(0, 0);
      await page.screenshot({ path: process.env.FIRN_PICTURE });
    }

    await page.goto("about:blank");
    terminal.stdout.resume();
    terminal.stdin.write("\x03");
    assert.equal(await terminal.ended, 0);
    assert.match(readdirSync(folder).join(), /^firn-demo-\d+$/);
  },
  { viewport: { width: 1440, height: 740 } },
);
