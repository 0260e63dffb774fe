// The running and recent erasures, on the screen of tiered storage.
import { refreshMs, useDocument } from "../api";
import { count, counted } from "../format";
import { Dialog, opens } from "../parts/dialog";
import { Act, Facts, Section, Unloaded } from "../parts/screen";
import { Table } from "../parts/table";
import { Badge, Prose, Time, TopicLink } from "../parts/text";
import * as view from "../view";

export function Erasures() {
  const asked = useDocument<view.Erasures>(view.PathErasures, 2 * refreshMs);
  const { data } = asked;
  if (!data) return <Unloaded title="Erasures" asked={asked} />;
  if (!data.erasures.length) return null;
  return (
    <Section title="Erasures">
      <Table
        label="Erasures"
        rows={data.erasures}
        pageName="erasures"
        columns={[
          { head: "Topic", cell: (e) => <TopicLink name={e.topic} /> },
          { head: "Ordered", cell: (e) => <Time at={e.ordered_at} /> },
          { head: "State", kind: "prose", cell: (e) => <State erasure={e} /> },
          { head: "Records removed", kind: "number", cell: (e) => count(e.records) },
          {
            head: "Actions",
            kind: "buttons",
            cell: (e) => (
              <Act kind="small" onClick={opens(<Details erasure={e} />)}>
                {e.receipt ? "Receipt" : "Details"}
              </Act>
            ),
          },
        ]}
      />
    </Section>
  );
}

function State({ erasure: { state, percent, blocked, waiting } }: { erasure: view.Erasure }) {
  return (
    <>
      <Badge tone={state === view.ErasureDone ? "good" : blocked ? "warning" : "plain"}>
        {state}
        {percent < 100 && ` ${percent}%`}
        {blocked && ", blocked"}
      </Badge>{" "}
      <Prose text={waiting.join("; ")} />
    </>
  );
}

function Details({ erasure }: { erasure: view.Erasure }) {
  const { receipt } = erasure;
  return (
    <Dialog title={`Erasure in topic ${erasure.topic}`} wide>
      <Facts
        plain
        facts={{
          ID: <code>{erasure.id}</code>,
          "Ordered by": erasure.principal,
          Input: counted(erasure.entries, erasure.by_offset ? "offset" : erasure.terms ? "value" : "key"),
          Removed: `${counted(erasure.records, "record")} from ${counted(erasure.objects, "object")}`,
          ...(receipt && {
            Table: receipt.table ? `${counted(receipt.table_rows, "row")} removed from ${receipt.table}` : undefined,
            Finished: <Time at={receipt.finished_at} />,
            "Confirmed by brokers": receipt.brokers.map((confirmed) => confirmed.broker).join(", "),
            "Input digest": <code>{receipt.input_digest}</code>,
            "Receipt in the bucket": <code>{receipt.object}</code>,
          }),
        }}
      />
      {receipt && (
        <>
          <p>firn cannot erase copies in:</p>
          <ul>
            {receipt.unreached.map((place) => (
              <li key={place}>{place}</li>
            ))}
          </ul>
        </>
      )}
    </Dialog>
  );
}
