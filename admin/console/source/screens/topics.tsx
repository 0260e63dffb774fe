import { call, refreshMs, useDocument } from "../api";
import { count, counted, rate, size, unknown } from "../format";
import { FormDialog, opens } from "../parts/dialog";
import { Check, Field, pairs, type Values } from "../parts/form";
import { Act, Loaded, Screen } from "../parts/screen";
import { listQuery, Search, Table } from "../parts/table";
import { Badge, Estimate, GroupLink, TopicLink } from "../parts/text";
import { address, go, here, href, route } from "../route";
import * as view from "../view";
import { Undo } from "./undo";

export function Topics() {
  const { internal } = route.value.query;
  const asked = useDocument<view.Topics>(address(view.PathTopics, [], { ...listQuery(), internal }), refreshMs);
  const create = asked.data && (
    <Act may={asked.data.create} kind="primary" onClick={opens(<NewTopic />)}>
      Create topic
    </Act>
  );
  return (
    <Screen title="Topics" actions={create}>
      <Search label="Find a topic">
        <Check
          label={`Show internal topics${asked.data ? ` (${count(asked.data.internal)})` : ""}`}
          checked={internal === "true"}
          onChecked={(on) => go(here({ internal: on ? "true" : undefined, page: undefined }), "replaceState")}
        />
      </Search>
      <Loaded asked={asked}>
        {({ topics, page }) => (
          <Table
            label="Topics"
            rows={topics}
            page={page}
            empty={
              <>
                There are no topics that you are authorized to view. Create one here, or with{" "}
                <code>firn topic create NAME</code>
              </>
            }
            columns={[
              {
                head: "Name",
                sort: "name",
                cell: (t) => (
                  <>
                    <TopicLink name={t.name} /> <Traits topic={t} />
                  </>
                ),
              },
              { head: "Partitions", sort: "partitions", kind: "number", cell: (t) => count(t.partitions) },
              { head: "Records", kind: "number", cell: (t) => <Estimate offsets={t.offsets} /> },
              { head: "Records/s", sort: "rate", kind: "number", cell: (t) => rate(t.rate) },
              { head: "Local size", sort: "local_bytes", kind: "number", cell: (t) => size(t.local_bytes) },
              { head: "Remote size", sort: "remote_bytes", kind: "number", cell: inBucket },
              { head: "Highest lag", sort: "lag", kind: "number", cell: (t) => <Lags topic={t} /> },
            ]}
          />
        )}
      </Loaded>
      <Undo />
    </Screen>
  );
}

export const inBucket = (topic: view.TopicRow) =>
  topic.tiered || topic.remote_bytes > 0 ? size(topic.remote_bytes) : unknown;

export function Traits({ topic }: { topic: view.TopicRow }) {
  return (
    <span class="traits">
      {topic.offline > 0 && <Badge tone="bad">{counted(topic.offline, "partition")} offline</Badge>}
      {topic.internal && <Badge>internal</Badge>}
      {topic.link && <Badge>linked</Badge>}
      {topic.attached ? <Badge>attached</Badge> : topic.tiered && <Badge>tiered</Badge>}
      {topic.compacted && <Badge>compacted</Badge>}
    </span>
  );
}

function Lags({ topic }: { topic: view.TopicRow }) {
  const more = topic.group_count - topic.groups.length;
  return (
    <>
      {topic.groups.map(({ group, lag }) => (
        <div>
          <GroupLink name={group} /> {count(lag)}
        </div>
      ))}
      {more > 0 && <a href={href(["topics", topic.name, "groups"])}>{count(more)} more</a>}
      {topic.group_count === 0 && unknown}
    </>
  );
}

function NewTopic() {
  const act = async ({ name = "", partitions, replicas, tiered, compacted, forever, settings }: Values) => {
    const chosen = {
      ...(tiered && { "remote.storage.enable": tiered }),
      ...(compacted && { "cleanup.policy": "compact" }),
      ...(forever && { "retention.ms": "-1" }),
      ...Object.fromEntries(pairs(settings, "setting")),
    };
    const body: view.NewTopic = {
      name: name.trim(),
      partitions: Number(partitions),
      replicas: Number(replicas),
      settings: chosen,
    };
    await call("POST", view.PathTopics, { body });
    go(href(["topics", body.name]));
    return { done: `Created topic ${body.name}.` };
  };
  return (
    <FormDialog title="Create a topic" submit="Create" act={act}>
      <Field label="Name" name="name" required hint="Letters, digits, dots, dashes and underscores." />
      <div class="row">
        <Field label="Partitions" name="partitions" digits placeholder="broker default" />
        <Field label="Replication factor" name="replicas" digits placeholder="broker default" />
      </div>
      <Field
        label="Tiered storage"
        name="tiered"
        options={[
          ["", "Broker default"],
          ["true", "Enabled"],
          ["false", "Disabled"],
        ]}
      />
      <div>
        <Check label="Keep records forever" name="forever" />
        <Check label="Compact: keep the latest record of each key" name="compacted" />
      </div>
      <Field label="Other settings" name="settings" rows={2} hint="One NAME=VALUE per line." />
    </FormDialog>
  );
}
