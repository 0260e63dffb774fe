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
