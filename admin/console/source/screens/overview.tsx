import { refreshMs, useDocument } from "../api";
import { count, counted, perSecond, rate, size } from "../format";
import { Chart } from "../parts/chart";
import { Empty, Facts, Loaded, Screen, Section } from "../parts/screen";
import { Table } from "../parts/table";
import { Badge, GroupLink, Meter, Prose, type Tone, TopicLink } from "../parts/text";
import * as view from "../view";

const tones: Record<string, Tone> = { [view.OK]: "good", [view.Warning]: "warning", [view.Critical]: "bad" };

export function Overview() {
  const health = useDocument<view.Health>(view.PathHealth, 2 * refreshMs);
  const overview = useDocument<view.Overview>(view.PathOverview, refreshMs);
  const refused = health.error && overview.error && !overview.data;
  return (
    <Screen title="Overview">
      {!refused && <Loaded asked={health}>{(data) => <Health health={data} />}</Loaded>}
      <Loaded asked={overview}>{(data) => <Cluster overview={data} />}</Loaded>
      {refused && (
        <Empty>
          You can view your <a href="#/topics">topics</a> and <a href="#/groups">groups</a> without permissions on the
          cluster.
        </Empty>
      )}
    </Screen>
  );
}

function Health({ health }: { health: view.Health }) {
  return (
    <div class={`card health ${tones[health.status]}`}>
      <p class="verdict" role="status">
        <span>
          <Prose text={health.summary} />
        </span>
      </p>
      {health.risk && (
        <p>
          <Prose text={health.risk.summary} />
        </p>
      )}
      {health.findings.length > 0 && <HealthFindings findings={health.findings} />}
    </div>
  );
}

export function HealthFindings({ findings }: { findings: view.HealthFinding[] }) {
  return (
    <ul>
      {findings.map((finding) => (
        <li>
          <Badge tone={tones[finding.severity]}>{finding.severity}</Badge>
          <div>
            <p>
              <strong>
                <Prose text={finding.what} />
              </strong>
            </p>
            <p>
              <Prose text={finding.advice} />
            </p>
            <p class="links">
              {finding.topics.map((name) => (
                <TopicLink name={name} />
              ))}
              {finding.groups.map((name) => (
                <GroupLink name={name} />
              ))}
            </p>
          </div>
        </li>
      ))}
    </ul>
  );
}

function Cluster({ overview }: { overview: view.Overview }) {
  const { traffic, brokers, silent } = overview;
  const last = silent.length > 0 ? undefined : traffic.at(-1);
  const times = traffic.map((sample) => sample.at);
  const state = (b: view.OverviewBroker): [Tone, string] =>
    b.fenced ? ["bad", "fenced"] : silent.includes(b.id) ? ["warning", "no response"] : ["good", "active"];
  return (
    <>
      <Facts
        facts={{
          Topics: <a href="#/topics">{count(overview.topics)}</a>,
          Partitions: count(overview.partitions),
          "Records in": perSecond(last?.records_in ?? -1, rate),
          "Bytes in": perSecond(last?.bytes_in ?? -1, size),
          "Bytes out": perSecond(last?.bytes_out ?? -1, size),
        }}
      />
      <Section title="Traffic in the last hour">
        {traffic.length < 2 ? (
          <Empty>The charts need two samples, and will appear within 30 seconds.</Empty>
        ) : (
          <div class="columns">
            <Chart
              title="Records per second"
              times={times}
              format={rate}
              series={{ Produced: traffic.map((s) => s.records_in) }}
            />
            <Chart
              title="Bytes per second"
              times={times}
              format={size}
              base={1024}
              series={{ Produced: traffic.map((s) => s.bytes_in), Consumed: traffic.map((s) => s.bytes_out) }}
            />
          </div>
        )}
      </Section>
      <Section
        title={counted(brokers.length, "broker")}
        actions={
          <span class="soft">
            Cluster <code>{overview.cluster_id}</code>
          </span>
        }
      >
        <Table
          label="Brokers"
          rows={brokers}
          empty="No broker is registered."
          columns={[
            {
              head: "Broker",
              cell: (b) => (
                <>
                  {b.id} {b.controller && <Badge>controller</Badge>}
                </>
              ),
            },
            { head: "State", cell: (b) => <Badge tone={state(b)[0]}>{state(b)[1]}</Badge> },
            { head: "Listeners", cell: (b) => b.listeners.map((listener) => <div>{listener}</div>) },
            brokers.some((b) => b.rack) && { head: "Rack", cell: (b) => b.rack },
            { head: "Leaders", kind: "number", cell: (b) => count(b.leaders) },
            { head: "Replicas", kind: "number", cell: (b) => count(b.replicas) },
            {
              head: "Disk",
              kind: "number",
              cell: (b) => (
                <>
                  {size(b.free_bytes)} free <Meter part={b.total_bytes - b.free_bytes} whole={b.total_bytes} />
                </>
              ),
            },
          ]}
        />
      </Section>
    </>
  );
}
