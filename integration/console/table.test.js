import { examineThemes, journey, lazily, sees, serve } from "./harness.js";

const node = lazily(() => serve([]));

journey("a topic shows the state and the error of its table", node, async (page, broker) => {
  await broker.firn("topic create orders -c firn.export.table=shop.orders -c firn.export.interval.ms=1000");
  await page.goto("#/topics/orders/partitions");
  await sees(page, "shop.orders");
  await sees(page, "current");
  await broker.firn("topic alter orders -c firn.export.mode=upsert");
  await sees(page, "the table was created with firn.export.mode=append");
  await examineThemes(page, "table");
});

journey("a table with values outside its columns says what to do", node, async (page, broker) => {
  const settings = ["table=shop.prices", "interval.ms=1000", "schema=infer", "types=price=double"];
  await broker.firn(`topic create prices ${settings.map((setting) => `-c firn.export.${setting}`).join(" ")}`);
  await broker.firn("produce prices", '{"price":"n/a"}\n');
  await page.goto("#/topics/prices/partitions");
  await sees(page, "incomplete");
  await sees(page, "firn.export.max.misfits=1");
});
