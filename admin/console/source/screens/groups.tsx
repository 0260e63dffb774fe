import { refreshMs, useDocument } from "../api";
import { count, lagTime } from "../format";
import { Loaded, orUnknown, Screen } from "../parts/screen";
import { listQuery, Search, Table } from "../parts/table";
import { Badge, GroupLink, type Tone } from "../parts/text";
import { address } from "../route";
import * as view from "../view";

export function Groups() {
  const asked = useDocument<view.Groups>(address(view.PathGroups, [], listQuery()), refreshMs);
  return (
    <Screen title="Groups">
      <Search label="Find a group" />
      <Loaded asked={asked}>
        {(list) => (
          <>
            <GroupTable list={list} />
            {list.positions > 0 && (
              <p>
                Groups with positions of imports and replays (<code>firn-import-…</code>): {count(list.positions)}
              </p>
            )}
          </>
        )}
      </Loaded>
    </Screen>
  );
}

export function State({ state }: { state: string }) {
  const tones: Record<string, Tone> = { Stable: "good", Empty: "plain", Dead: "plain" };
  return <Badge tone={tones[state] ?? "warning"}>{state}</Badge>;
}

/** GroupTable lists all groups, or those of one topic. The latter list cannot be sorted. */
export function GroupTable({ list, topic }: { list: view.TopicGroups; topic?: string }) {
  const sort = (by: string) => (topic ? undefined : by);
  return (
    <Table
      label="Groups"
      rows={list.groups}
      page={list.page}
      empty={orUnknown(
        list.silent,
        <>
          There are no groups{topic && ` for ${topic}`} that you are authorized to view. Create one with{" "}
          <code>firn consume {topic ?? "TOPIC"} -g NAME</code>
        </>,
      )}
      columns={[
        { head: "Name", sort: sort("name"), cell: (g) => <GroupLink name={g.name} /> },
        { head: "State", sort: sort("state"), cell: (g) => <State state={g.state} /> },
        { head: "Members", sort: sort("members"), kind: "number", cell: (g) => count(g.members) },
        !topic && { head: "Topics", kind: "number", cell: (g) => count(g.topics) },
        { head: "Lag (records)", sort: sort("lag"), kind: "number", cell: (g) => count(g.lag) },
        { head: "Lag (time)", kind: "number", cell: lagTime },
      ]}
    />
  );
}
