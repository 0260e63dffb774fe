import { useState } from "preact/hooks";
import { call, refreshMs, useDocument } from "../api";
import { count, counted, duration, money, size } from "../format";
import { FormDialog, opens } from "../parts/dialog";
import { Field, type Values, valuesOf } from "../parts/form";
import { Act, Facts, Loaded, Note, Screen, Section } from "../parts/screen";
import { Table } from "../parts/table";
import { Meter } from "../parts/text";
import { address, href } from "../route";
import * as view from "../view";
import { Bar, Legend, Use, Verified } from "./history";
import { Verify } from "./history_verify";

const hourMs = 3_600_000;

export function TopicHistory({ name }: { name: string }) {
  const [days, setDays] = useState<string>();
  const path = address(view.PathHistory, [name], { "retention.ms": days && 24 * hourMs * Number(days) });
  const asked = useDocument<view.TopicHistory>(path, 2 * refreshMs);
  const actions = asked.data && (
    <>
      <a class="button" href={href(["topics", name])}>
        Messages
      </a>
      <Act may={asked.data.actions.seal} onClick={opens(<Seal topic={name} />)}>
        Seal now
      </Act>
      <Act may={asked.data.actions.verify} onClick={opens(<Verify topic={name} />)}>
        Verify
      </Act>
      <Act may={asked.data.pin} onClick={opens(<Pin topic={name} />)}>
        Pin
      </Act>
    </>
  );
  return (
    <Screen title={name} within="history" actions={actions}>
      <Loaded asked={asked}>
        {(history) => (
          <>
            <Use
              use={history.summary.use}
              prices={history.prices}
              atRiskMs={history.summary.at_risk_ms}
              state={history.summary.state}
            />
            <div class="card">
              <Bar topic={history.summary} />
              <div class="summary">
                <Facts
                  plain
                  facts={{
                    Retention: Number(history.retention_ms) < 0 ? "unlimited" : duration(Number(history.retention_ms)),
                    Verified: <Verified topic={history.summary} />,
                  }}
                />
                <Legend />
              </div>
            </div>
            {history.estimated && <Note>This history is long, so the months and the savings are estimates.</Note>}
            <div class="columns">
              <Months history={history} />
              <Savings history={history} onDays={setDays} />
            </div>
            {history.summary.pins > 0 && <Pins topic={name} may={history.pin} />}
          </>
        )}
      </Loaded>
    </Screen>
  );
}

function Months({ history: { months, prices } }: { history: view.TopicHistory }) {
  const most = Math.max(...months.map((month) => month.bytes));
  return (
    <Section title="Remote data by month">
      <Table
        label="Months"
        rows={months.toReversed()}
        empty="There are no remote segments yet. A segment is uploaded when it is full or old enough, or when you seal it."
        columns={[
          { head: "Month", cell: (m) => m.month },
          { head: "Objects", kind: "number", cell: (m) => count(m.objects) },
          {
            head: "Size",
            kind: "number",
            cell: (m) => (
              <>
                {size(m.bytes)} <Meter part={m.bytes} whole={most} />
              </>
            ),
          },
          months.some((m) => m.plain_bytes > m.bytes) && {
            head: "Before packing",
            kind: "number",
            cell: (m) => size(m.plain_bytes),
          },
          prices !== null && { head: "Monthly cost", kind: "number", cell: (m) => money(m.cost, prices.currency) },
        ]}
      />
    </Section>
  );
}

function Savings({ history, onDays }: { history: view.TopicHistory; onDays: (days?: string) => void }) {
  const { savings, prices, summary } = history;
  return (
    <Section title="Savings from a shorter retention">
      <Table
        label="Savings"
        rows={savings}
        empty="None of the preset retention periods would delete anything."
        columns={[
          { head: "Retention", cell: (s) => duration(Number(s.retention_ms)) },
          { head: "Objects deleted", kind: "number", cell: (s) => count(s.objects) },
          { head: "Size", kind: "number", cell: (s) => size(s.bytes) },
          prices !== null && { head: "Monthly savings", kind: "number", cell: (s) => money(s.cost, prices.currency) },
        ]}
      />
      <form class="row" onSubmit={(event) => (event.preventDefault(), onDays(valuesOf(event.currentTarget).days))}>
        <Field label="Custom retention in days" name="days" digits />
        <button>Calculate</button>
        <a class="button" href={href(["topics", summary.name, "settings"], { search: "retention.ms" })}>
          Go to the setting
        </a>
      </form>
    </Section>
  );
}

function Pins({ topic, may }: { topic: string; may: view.Action }) {
  const asked = useDocument<view.Pins>(view.PathPins);
  const end = ({ id }: view.PinStatus) => (
    <FormDialog
      title="End a pin"
      submit="End the pin"
      danger
      act={() => call("DELETE", address(view.PathPins, [id])).then(() => ({ done: "Ended the pin." }))}
    >
      <p>
        Objects may then be deleted while a program that uses pin <code>{id}</code> still needs them.
      </p>
    </FormDialog>
  );
  return (
    <Section title="Pins">
      <Loaded asked={asked}>
        {({ pins }) => (
          <Table
            label="Pins"
            rows={pins.filter((pin) => pin.topic === topic)}
            empty="All pins have ended."
            columns={[
              { head: "Id", cell: (pin) => <code>{pin.id}</code> },
              { head: "Covers", cell: (pin) => counted(pin.partitions.length, "partition") },
              { head: "Expires in", kind: "number", cell: (pin) => duration(pin.lease_ms) },
              {
                head: "End",
                kind: "buttons",
                cell: (pin) => (
                  <Act may={may} kind="small" onClick={opens(end(pin))}>
                    End
                  </Act>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}

function Seal({ topic }: { topic: string }) {
  return (
    <FormDialog
      title={`Seal ${topic}`}
      submit="Seal"
      act={() => call<view.Done>("POST", address(view.PathHistory, [topic, "seal"]))}
    >
      <p>Seals the active segments, so that all records written so far are uploaded to the bucket.</p>
    </FormDialog>
  );
}

function Pin({ topic }: { topic: string }) {
  const act = async ({ hours }: Values) => {
    const body: view.PinRequest = { topic, lease_ms: Number(hours) * hourMs };
    const pin = await call<view.Pin>("POST", view.PathPins, { body });
    return { done: `Pinned the objects of ${topic} for ${duration(pin.lease_ms)}.` };
  };
  return (
    <FormDialog title={`Pin ${topic}`} submit="Pin" act={act}>
      <p>Protects the topic's current objects from deletion while a program reads them from the bucket.</p>
      <Field label="Hours" name="hours" digits required value="6" hint="At most 168 hours (seven days)." />
    </FormDialog>
  );
}
