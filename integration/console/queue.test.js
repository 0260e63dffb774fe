import { examineThemes, journey, lazily, serve, shows } from "./harness.js";

journey(
  "a share group shows its backlog and its oldest record",
  lazily(() => serve([])),
  async (page, broker) => {
    await broker.firn("topic create jobs -p 1");
    await broker.firn("produce jobs", "one\ntwo\nthree\n");
    await broker.firn("group seek workers jobs --share --to start --execute");
    await broker.firn("consume jobs --share workers -n 1");
    await page.goto("#/groups/workers");
    await shows(page, "Partitions", "Backlog", ["2"]);
    await shows(page, "Partitions", "Oldest offset", ["1"]);
    await examineThemes(page, "queue");
  },
);
