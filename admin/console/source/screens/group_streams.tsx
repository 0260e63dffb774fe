import { visible } from "../format";
import { Note, Section } from "../parts/screen";
import { Table } from "../parts/table";
import type * as view from "../view";

const names = (tasks: string[]) => (tasks.length > 0 ? visible(tasks.join(", ")) : <span class="soft">none</span>);

/** StreamsTasks shows the status of a streams group and the tasks of its threads. clients names them by member id. */
export function StreamsTasks({ streams, clients }: { streams: view.StreamsGroup; clients: Map<string, string> }) {
  const { status, threads } = streams;
  return (
    <Section title="Tasks">
      {status.length > 0 && <Note tone="warning">{visible(status.join(" "))}</Note>}
      <Table
        label="Tasks"
        rows={threads}
        empty="The application is not running."
        columns={[
          { head: "Thread", cell: (t) => clients.get(t.member) },
          { head: "Process", cell: (t) => visible(t.process) },
          threads.some((t) => t.endpoint) && { head: "Endpoint", cell: (t) => visible(t.endpoint) },
          { head: "Active", cell: (t) => names(t.active) },
          { head: "Standby", cell: (t) => names(t.standby) },
        ]}
      />
    </Section>
  );
}
