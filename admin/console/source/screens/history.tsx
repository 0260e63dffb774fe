import { refreshMs, useDocument } from "../api";
import { count, counted, money, size, time } from "../format";
import { opens } from "../parts/dialog";
import { Act, Facts, Loaded, Screen } from "../parts/screen";
import { listQuery, Search, Table } from "../parts/table";
import { Badge, Name, Time, utc } from "../parts/text";
import { address } from "../route";
import * as view from "../view";
import { Attachments } from "./attachments";
import { Erasures } from "./erasures";
import { Damage, Verification, Verify } from "./history_verify";
import { AtRisk, Risk } from "./risk";

export function History() {
  const asked = useDocument<view.History>(address(view.PathHistory, [], listQuery()), 2 * refreshMs);
  const verify = asked.data && (
    <Act may={asked.data.actions.verify} onClick={opens(<Verify />)}>
      Verify the bucket
    </Act>
  );
  return (
    <Screen title="Tiered storage" actions={verify}>
      <Loaded asked={asked}>
        {(history) => (
          <>
            <Use
              use={{ ...history.total, cost: history.bill?.total ?? history.total.cost }}
              prices={history.prices}
              atRiskMs={history.risk?.age_ms ?? -1}
              state={history.risk?.state ?? "unknown"}
            />
            <Bill history={history} />
            <Risk risk={history.risk} />
            {history.risk?.state === "damaged" && <Damage />}
            <Search label="Find a tiered topic">
              <Legend />
            </Search>
            <TopicTable history={history} />
            <Requests history={history} />
            <Verification may={history.actions.verify} />
            <Erasures />
            <Attachments />
          </>
        )}
      </Loaded>
    </Screen>
  );
}

type UseProps = { use: view.HistoryUse; prices: view.Prices | null; atRiskMs: number; state: string };

export function Use({ use, prices, atRiskMs, state }: UseProps) {
  return (
    <Facts
      facts={{
        "Remote size": size(use.remote_bytes),
        "Before packing": use.plain_bytes > use.remote_bytes ? size(use.plain_bytes) : undefined,
        Objects: count(use.objects),
        "Local size": size(use.local_bytes),
        "Sealed, to upload": size(use.upload_lag_bytes),
        "At risk": <AtRisk ms={atRiskMs} state={state} />,
        "Monthly cost": prices ? money(use.cost, prices.currency) : undefined,
      }}
    />
  );
}

function TopicTable({ history: { topics, page, prices } }: { history: view.History }) {
  return (
    <Table
      label="Tiered topics"
      rows={topics}
      page={page}
      empty={
        <>
          No topic uses tiered storage. To enable it, set <code>remote.storage.enable=true</code> on a{" "}
          <a href="#/topics">topic</a>.
        </>
      }
      columns={[
        { head: "Topic", sort: "name", cell: (t) => <Name name={t.name} within="history" /> },
        { head: "Data location", kind: "prose", cell: (t) => <Bar topic={t} /> },
        { head: "Remote size", sort: "remote_bytes", kind: "number", cell: (t) => size(t.use.remote_bytes) },
        topics.some((t) => t.use.plain_bytes > t.use.remote_bytes) && {
          head: "Before packing",
          kind: "number",
          cell: (t) => size(t.use.plain_bytes),
        },
        { head: "Local size", sort: "local_bytes", kind: "number", cell: (t) => size(t.use.local_bytes) },
        { head: "Sealed, to upload", sort: "upload_lag", kind: "number", cell: (t) => size(t.use.upload_lag_bytes) },
        { head: "At risk", kind: "number", cell: (t) => <AtRisk ms={t.at_risk_ms} state={t.state} /> },
        prices !== null && {
          head: "Monthly cost",
          sort: "cost",
          kind: "number",
          cell: (t) => money(t.use.cost, prices.currency),
        },
        {
          head: "Verified",
          cell: (t) => (
            <>
              <Verified topic={t} /> {t.pins > 0 && <Badge>{counted(t.pins, "pin")}</Badge>}
            </>
          ),
        },
      ]}
    />
  );
}

export function Verified({ topic }: { topic: view.HistoryRow }) {
  if (topic.findings > 0) return <Badge tone="bad">{counted(topic.findings, "finding")}</Badge>;
  return topic.verified_at > 0 ? (
    <Time at={topic.verified_at} precision="minute" />
  ) : (
    <span class="soft">not recently</span>
  );
}

const places = { bucket: "remote", both: "remote and local", disk: "local" };

export function Legend() {
  return (
    <ul class="legend">
      {Object.entries(places).map(([place, words]) => (
        <li>
          <span class={`in-${place}`} />
          {words}
        </li>
      ))}
    </ul>
  );
}

/** Bar draws a topic's time range, divided by where the records are stored. */
export function Bar({ topic: { oldest, newest, local_from, remote_until, use } }: { topic: view.HistoryRow }) {
  if (use.local_bytes < 0) return <span class="soft">unknown</span>;
  if (oldest < 0) return <span class="soft">no records</span>;
  const [uploaded, local] = [remote_until >= 0, local_from >= 0];
  const parts = [
    {
      place: "bucket",
      there: uploaded && (!local || local_from > oldest),
      from: oldest,
      to: local ? local_from : newest,
    },
    { place: "both", there: uploaded && local && remote_until >= local_from, from: local_from, to: remote_until },
    { place: "disk", there: local && newest > remote_until, from: Math.max(local_from, remote_until), to: newest },
  ].filter((part) => part.there);
  const when = (at: number) => time(at, utc.value, "minute");
  const said = ({ place, from, to }: (typeof parts)[number]) =>
    `${places[place as keyof typeof places]} from ${when(from)} to ${when(to)}`;
  const precision = newest - oldest > 2 * 86_400_000 ? "day" : "minute";
  return (
    <div class="bar">
      <div role="img" aria-label={parts.map(said).join("; ")}>
        {parts.map((part) => (
          <span class={`in-${part.place}`} title={said(part)} style={{ flexGrow: Math.max(1, part.to - part.from) }} />
        ))}
      </div>
      <small>
        <Time at={oldest} precision={precision} /> <Time at={newest} precision={precision} />
      </small>
    </div>
  );
}

function Bill({ history: { bill, prices } }: { history: view.History }) {
  if (!bill || !prices) return null;
  return (
    <p class="soft">
      The monthly cost is the cluster's bill without tables: {money(bill.storage, prices.currency)} for storing{" "}
      {size(bill.bytes)}, {money(bill.requests, prices.currency)} for {counted(bill.writes, "write")} and{" "}
      {counted(bill.reads, "read")}, and {money(bill.minimum_time, prices.currency)} for minimum storage times.
    </p>
  );
}

function Requests({ history: { requests, prices, untiered } }: { history: view.History }) {
  return (
    <p class="soft">
      {!prices && (
        <>
          The brokers send {counted(requests.writes, "write")} and {counted(requests.reads, "read")} per month to the
          object store. Set <code>firn.console.prices</code> to see the cost of tiered storage.{" "}
        </>
      )}
      {requests.early && "A broker has run for less than two hours, so only its requests so far are counted. "}
      {untiered > 0 && `Without tiered storage: ${counted(untiered, "topic")}.`}
    </p>
  );
}
