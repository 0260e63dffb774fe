import { count, duration, unknown } from "../format";
import { Facts, Note } from "../parts/screen";
import { Badge, Prose, Time, type Tone } from "../parts/text";
import type * as view from "../view";

const tones: Record<string, Tone> = {
  current: "good",
  incomplete: "warning",
  paused: "warning",
  unknown: "warning",
  failing: "bad",
};

/** IcebergTable shows the state of the table that the cluster maintains for a topic. */
export function IcebergTable({ table }: { table: view.TopicTable }) {
  const tone = tones[table.state];
  return (
    <>
      <div class="summary">
        <Facts
          plain
          facts={{
            "Iceberg table": <code title={table.location}>{table.table}</code>,
            "Table state": <Badge tone={tone}>{table.state}</Badge>,
            "Table lag": table.lag_ms < 0 ? unknown : duration(table.lag_ms),
            "Complete through": table.complete_through && <Time at={Date.parse(table.complete_through)} />,
            Misfits: table.misfits > 0 ? count(table.misfits) : undefined,
          }}
        />
      </div>
      {table.reason && (
        <Note tone={tone}>
          <Prose text={table.reason} />
          {table.advice && (
            <ul>
              {table.advice.map((line) => (
                <li key={line}>{line}</li>
              ))}
            </ul>
          )}
        </Note>
      )}
    </>
  );
}
