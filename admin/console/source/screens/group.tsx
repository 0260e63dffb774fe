import { useState } from "preact/hooks";
import { call, refreshMs, useDocument } from "../api";
import { count, counted, lagTime, offset, unknown, visible } from "../format";
import { DeleteDialog, FormDialog, opens } from "../parts/dialog";
import { Field } from "../parts/form";
import { Act, Facts, Loaded, Screen, Section } from "../parts/screen";
import { Table } from "../parts/table";
import { Meter, TopicLink } from "../parts/text";
import { address, href } from "../route";
import * as view from "../view";
import { Reset } from "./group_reset";
import { StreamsTasks } from "./group_streams";
import { State } from "./groups";
import { Queue } from "./queue";

export function Group({ name }: { name: string }) {
  const asked = useDocument<view.Group>(address(view.PathGroups, [name]), refreshMs);
  const topics = [...new Set(asked.data?.partitions.map((p) => p.topic))];
  const may = asked.data?.actions;
  const remove = (
    <DeleteDialog noun="group" path={view.PathGroups} name={name} then="#/groups">
      <p>
        Deletes the group's committed offsets for {counted(topics.length, "topic")}. Consumers that rejoin start
        according to their <code>{asked.data?.share && "share."}auto.offset.reset</code>.
      </p>
    </DeleteDialog>
  );
  const actions = may && (
    <>
      <Act may={may.reset} onClick={opens(<Reset name={name} topics={topics} />)}>
        Reset offsets
      </Act>
      {topics.length > 0 && (
        <Act may={may.delete_offsets} onClick={opens(<DeleteOffsets name={name} topics={topics} />)}>
          Delete offsets
        </Act>
      )}
      <Act may={may.delete} kind="danger" onClick={opens(remove)}>
        Delete
      </Act>
    </>
  );
  return (
    <Screen title={visible(name)} within="groups" actions={actions}>
      <Loaded asked={asked}>{(group) => (group.share ? <Queue group={group} /> : <Details group={group} />)}</Loaded>
    </Screen>
  );
}

function Details({ group }: { group: view.Group }) {
  const { summary, partitions, members, coordinator, assignor } = group;
  const most = partitions.reduce((lag, p) => Math.max(lag, Number(p.lag)), 0);
  const clients = new Map(members.map((member) => [member.id, `${visible(member.client_id)} at ${member.host}`]));
  const next = (p: view.GroupPartition) =>
    href(["topics", p.topic], { start: "offset", offset: p.committed, partition: p.partition });
  return (
    <>
      <Facts
        facts={{
          State: <State state={summary.state} />,
          "Lag (records)": `${group.lag_at_least ? "≥ " : ""}${count(summary.lag)}`,
          "Lag (time)": lagTime(summary),
          Members: count(summary.members),
          Coordinator: `broker ${coordinator}`,
        }}
      />
      {group.streams && <StreamsTasks streams={group.streams} clients={clients} />}
      <Section title="Partitions">
        <Table
          label="Partitions"
          rows={partitions}
          empty="The group has no committed offsets and no assigned partitions."
          columns={[
            { head: "Topic", cell: (p) => <TopicLink name={p.topic} /> },
            { head: "Partition", kind: "number", cell: (p) => p.partition },
            {
              head: "Committed",
              kind: "number",
              cell: (p) =>
                Number(p.committed) < 0 ? (
                  unknown
                ) : (
                  <a href={next(p)} title="Show the next messages that the group will consume">
                    {p.committed}
                  </a>
                ),
            },
            { head: "End offset", kind: "number", cell: (p) => offset(p.end) },
            {
              head: "Lag (records)",
              kind: "number",
              cell: (p) => (
                <>
                  {count(p.lag)} <Meter part={Number(p.lag)} whole={most} />
                </>
              ),
            },
            { head: "Lag (time)", kind: "number", cell: lagTime },
            { head: "Consumer", cell: (p) => clients.get(p.member) ?? <span class="soft">unassigned</span> },
          ]}
        />
      </Section>
      <Section
        title="Members"
        actions={
          <span class="soft">
            {summary.type} protocol{assignor && `, ${assignor} assignor`}
          </span>
        }
      >
        <Table
          label="Members"
          rows={members}
          empty="The group has no active members."
          columns={[
            { head: "Client", cell: (m) => visible(m.client_id) },
            { head: "Host", cell: (m) => m.host },
            { head: "Member id", cell: (m) => visible(m.id) },
            members.some((m) => m.instance_id) && { head: "Instance id", cell: (m) => visible(m.instance_id) },
            { head: "Partitions", kind: "number", cell: (m) => count(m.partitions) },
          ]}
        />
      </Section>
    </>
  );
}

function DeleteOffsets({ name, topics }: { name: string; topics: string[] }) {
  const [topic, setTopic] = useState(topics[0]!);
  const [typed, setTyped] = useState("");
  const act = () => call<view.Done>("DELETE", address(view.PathGroups, [name, "offsets"], { topic }));
  return (
    <FormDialog
      title={`Delete offsets of ${visible(name)}`}
      submit="Delete offsets"
      danger
      unready={typed !== topic}
      act={act}
    >
      <p>Deletes the group's committed offsets for one topic.</p>
      <Field label="Topic" name="topic" options={topics} value={topic} onValue={setTopic} />
      <Field label="Type the topic name to confirm" name="confirm" value={typed} onValue={setTyped} />
    </FormDialog>
  );
}
