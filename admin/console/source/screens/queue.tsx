import { count, lagTime, unknown, visible } from "../format";
import { Facts, Section } from "../parts/screen";
import { Table } from "../parts/table";
import { TopicLink } from "../parts/text";
import { href } from "../route";
import type * as view from "../view";
import { State } from "./groups";

/** Queue shows a share group: its backlog, and the records that its members hold. */
export function Queue({ group: { summary, partitions, members, coordinator, share } }: { group: view.Group }) {
  const unreported = { held: -1, deliveries: -1 };
  const rows = partitions.map((p, i) => ({ ...p, ...share!.partitions[i]!, ...(Number(p.end) < 0 && unreported) }));
  const oldest = (p: view.GroupPartition) => {
    const offset = BigInt(p.committed) < BigInt(p.start) ? p.start : p.committed;
    const to = href(["topics", p.topic], { start: "offset", offset, partition: p.partition });
    return Number(p.lag) > 0 ? (
      <a href={to} title="Show the oldest unfinished record">
        {offset}
      </a>
    ) : (
      unknown
    );
  };
  return (
    <>
      <Facts
        facts={{
          State: <State state={summary.state} />,
          Backlog: count(summary.lag),
          Held: count(rows.some((p) => p.held < 0) ? -1 : rows.reduce((sum, p) => sum + p.held, 0)),
          "Oldest record": lagTime(summary),
          Members: count(summary.members),
          Coordinator: `broker ${coordinator}`,
        }}
      />
      <Section title="Partitions">
        <Table
          label="Partitions"
          rows={rows}
          empty="The share group has not started on any partition."
          columns={[
            { head: "Topic", cell: (p) => <TopicLink name={p.topic} /> },
            { head: "Partition", kind: "number", cell: (p) => p.partition },
            { head: "Backlog", kind: "number", cell: (p) => count(p.lag) },
            { head: "Held", kind: "number", cell: (p) => count(p.held) },
            { head: "Oldest offset", kind: "number", cell: oldest },
            { head: "Its age", kind: "number", cell: lagTime },
            { head: "Its deliveries", kind: "number", cell: (p) => count(p.deliveries) },
            { head: "Members", kind: "number", cell: (p) => count(p.members) },
          ]}
        />
      </Section>
      <Section title="Members" actions={<span class="soft">share group</span>}>
        <Table
          label="Members"
          rows={members.map((m, i) => ({ ...m, held: share!.held[i]! }))}
          empty="The group has no active members."
          columns={[
            { head: "Client", cell: (m) => visible(m.client_id) },
            { head: "Host", cell: (m) => m.host },
            { head: "Member id", cell: (m) => visible(m.id) },
            { head: "Partitions", kind: "number", cell: (m) => count(m.partitions) },
            { head: "Held", kind: "number", cell: (m) => count(m.held) },
          ]}
        />
      </Section>
    </>
  );
}
