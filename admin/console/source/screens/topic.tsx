import { call, refreshMs, useDocument } from "../api";
import { count, counted, offset, rate, size } from "../format";
import { DeleteDialog, FormDialog, opens } from "../parts/dialog";
import { Field, type Values } from "../parts/form";
import { Act, Empty, Facts, Loaded, Note, Screen, tabOf, Tabs } from "../parts/screen";
import { listQuery, Table } from "../parts/table";
import { Badge, Estimate, Prose } from "../parts/text";
import { address, href } from "../route";
import * as view from "../view";
import { aclColumns } from "./access_rules";
import { GroupTable } from "./groups";
import { latestSearch, Messages } from "./messages";
import { Produce } from "./messages_write";
import { Settings } from "./topic_settings";
import { IcebergTable } from "./topic_table";
import { inBucket, Traits } from "./topics";

const tabs = ["Messages", "Partitions", "Groups", "Settings", "Access"];

export function Topic({ name, tab }: { name: string; tab?: string }) {
  const asked = useDocument<view.Topic>(address(view.PathTopics, [name]), refreshMs);
  const chosen = tabOf(tabs, tab);
  const may = asked.data?.actions;
  const actions = may && (
    <>
      <Act may={may.produce} onClick={opens(<Produce topic={name} />)}>
        Produce
      </Act>
      <Act may={may.delete} kind="danger" onClick={opens(<DeleteTopic name={name} />)}>
        Delete
      </Act>
    </>
  );
  return (
    <Screen title={name} within="topics" actions={actions}>
      <Loaded asked={asked}>
        {(topic) => (
          <>
            <Summary topic={topic.summary} />
            {topic.source && (
              <Note>
                Read-only: this is topic {topic.source.topic} of the <a href="#/history">attached cluster</a>{" "}
                {topic.source.cluster}.
              </Note>
            )}
            {topic.summary.link && (
              <Note>
                This topic is a copy by <a href={href(["links", topic.summary.link])}>link {topic.summary.link}</a>.
                Producers wait until it is promoted.
              </Note>
            )}
            {topic.table && <IcebergTable table={topic.table} />}
            <Tabs path={["topics", name]} names={tabs} chosen={chosen} query={latestSearch(name)} />
            <Tab topic={topic} chosen={chosen} />
          </>
        )}
      </Loaded>
    </Screen>
  );
}

function Summary({ topic }: { topic: view.TopicRow }) {
  return (
    <div class="summary">
      <Facts
        plain
        facts={{
          Records: <Estimate offsets={topic.offsets} />,
          "Records/s": rate(topic.rate),
          Partitions: count(topic.partitions),
          "Local size": size(topic.local_bytes),
          "Remote size": topic.tiered ? (
            <a href={href(topic.attached ? ["history"] : ["history", topic.name])}>{inBucket(topic)}</a>
          ) : undefined,
        }}
      />
      <Traits topic={topic} />
    </div>
  );
}

function Tab({ topic, chosen }: { topic: view.Topic; chosen: string }) {
  const {
    actions,
    summary: { name },
  } = topic;
  const needed = { Messages: actions.read, Settings: actions.see_settings, Access: actions.see_acls }[chosen];
  if (needed && !needed.allowed)
    return (
      <Empty>
        <Prose text={needed.why ?? "You are not authorized to view this."} />
      </Empty>
    );
  switch (chosen) {
    case "Partitions":
      return <Partitions topic={topic} />;
    case "Groups":
      return <TopicGroups name={name} />;
    case "Settings":
      return <Settings topic={name} />;
    case "Access":
      return <TopicAccess name={name} />;
  }
  return <Messages topic={topic} />;
}

function Partitions({ topic }: { topic: view.Topic }) {
  const { name, tiered, compacted } = topic.summary;
  const messages = (p: view.TopicPartition) => href(["topics", name], { partition: p.partition });
  const leader = (p: view.TopicPartition) =>
    p.leader < 0 ? (
      <Badge tone="bad">offline</Badge>
    ) : (
      <>
        {p.leader} {topic.silent.includes(p.leader) && <Badge tone="warning">no response</Badge>}
      </>
    );
  const inSync = (p: view.TopicPartition) => (
    <>
      {p.isr.join(", ")}{" "}
      {p.isr.length < p.replicas.length && (
        <Badge tone="warning">
          {p.isr.length} of {p.replicas.length}
        </Badge>
      )}
    </>
  );
  return (
    <>
      <div class="toolbar">
        <Act may={topic.actions.add_partitions} onClick={opens(<AddPartitions topic={topic.summary} />)}>
          Add partitions
        </Act>
        {compacted && (
          <Act may={topic.actions.compact} onClick={opens(<Compact name={name} />)}>
            Compact
          </Act>
        )}
        <span class="soft">
          Topic id <code>{topic.topic_id}</code>
        </span>
      </div>
      <Table
        label="Partitions"
        rows={topic.partitions}
        columns={[
          {
            head: "Partition",
            cell: (p) => (
              <a href={messages(p)} aria-label={`Messages of partition ${p.partition}`}>
                {p.partition}
              </a>
            ),
          },
          { head: "Leader", cell: leader },
          { head: "Replicas", cell: (p) => p.replicas.join(", ") },
          { head: "ISR", cell: inSync },
          { head: "Start offset", kind: "number", cell: (p) => offset(p.start) },
          tiered && { head: "Local start offset", kind: "number", cell: (p) => offset(p.local_start) },
          { head: "End offset", kind: "number", cell: (p) => offset(p.end) },
          { head: "Local size", kind: "number", cell: (p) => size(p.local_bytes) },
          tiered && { head: "Remote size", kind: "number", cell: (p) => size(p.remote_bytes) },
        ]}
      />
    </>
  );
}

function TopicGroups({ name }: { name: string }) {
  const asked = useDocument<view.TopicGroups>(address(view.PathTopics, [name, "groups"], listQuery()), refreshMs);
  return <Loaded asked={asked}>{(list) => <GroupTable list={list} topic={name} />}</Loaded>;
}

function TopicAccess({ name }: { name: string }) {
  const asked = useDocument<view.TopicACLs>(address(view.PathTopics, [name, "acls"]));
  return (
    <Loaded asked={asked}>
      {({ acls, otherwise }) => (
        <>
          <Note>
            <Prose text={otherwise} /> <a href="#/access/acls">All ACLs</a>
          </Note>
          <Table
            label="ACLs that apply to this topic"
            rows={acls.map(({ acl, why }) => ({ ...acl, why }))}
            empty="No ACLs apply to this topic."
            columns={[...aclColumns, { head: "Why it applies", kind: "prose", cell: ({ why }) => why }]}
          />
        </>
      )}
    </Loaded>
  );
}

function AddPartitions({ topic }: { topic: view.TopicRow }) {
  const act = ({ total }: Values) => {
    const body: view.MorePartitions = { total: Number(total) };
    return call<view.Done>("POST", address(view.PathTopics, [topic.name, "partitions"]), { body });
  };
  return (
    <FormDialog title={`Add partitions to ${topic.name}`} submit="Add" act={act}>
      <p>
        The topic has {counted(topic.partitions, "partition")}. Partitions cannot be removed, and adding them changes
        which partition a key maps to.
      </p>
      <Field label="New partition count" name="total" digits required value={String(topic.partitions + 1)} />
    </FormDialog>
  );
}

function Compact({ name }: { name: string }) {
  const act = async () => {
    const { partitions } = await call<view.TopicCompaction>("POST", address(view.PathCompaction, [name]));
    return { done: `Requested compaction of ${counted(partitions.length, "partition")} of ${name}.` };
  };
  return (
    <FormDialog title={`Compact ${name}`} submit="Compact" act={act}>
      <p>Runs the log cleaner now. It keeps only the latest record of each key.</p>
    </FormDialog>
  );
}

function DeleteTopic({ name }: { name: string }) {
  const asked = useDocument<view.TopicLoss>(address(view.PathTopics, [name, "loss"]));
  return (
    <DeleteDialog noun="topic" path={view.PathTopics} name={name} then="#/topics">
      <Loaded asked={asked}>
        {({ summary, readers, undo, silent }) => (
          <>
            <p>
              {undo
                ? "It can be brought back from the list of topics, which shows for how long."
                : "This cannot be undone."}{" "}
              The topic and all its data will be deleted:
            </p>
            <Facts
              plain
              facts={{
                Records: <Estimate offsets={summary.offsets} />,
                "Local size": size(summary.local_bytes),
                "Remote size": inBucket(summary),
              }}
            />
            {readers.length === 0 ? (
              <p>
                {silent.length > 0
                  ? "Whether a group consumes this topic is unknown."
                  : "No active group consumes this topic."}
              </p>
            ) : (
              <Note tone="warning">
                Consumed by {counted(readers.length, "active group")}: {readers.join(", ")}
              </Note>
            )}
          </>
        )}
      </Loaded>
    </DeleteDialog>
  );
}
