// The links that copy other clusters, and the progress of each.
import { useState } from "preact/hooks";
import { call, refreshMs, useDocument } from "../api";
import { count, counted, duration, offset, size, unknown, visible } from "../format";
import { FormDialog, opens } from "../parts/dialog";
import { Act, Command, Empty, Facts, Loaded, Note, Screen, Section } from "../parts/screen";
import { type Column, Table } from "../parts/table";
import { Badge, GroupLink, Name, Prose, Time, type Tone, TopicLink } from "../parts/text";
import { address, href } from "../route";
import * as view from "../view";

const tones: Record<string, Tone> = {
  following: "good",
  open: "good",
  waiting: "warning",
  unknown: "warning",
  stopped: "bad",
};
const sides: Record<string, string> = { both: "on both sides", source: "at the source", here: "here" };
const events: Record<string, string> = {
  gap: "Deleted at the source before they were copied",
  truncated: "Lost at the source, and removed here",
  compacted: "Compacted at the source before they were copied, so tombstones may be missing",
  copied_again: "The copy started over",
};

/** maxNotes leaves room for the topics when all of them have the same problem. */
const maxNotes = 10;

type Copy = { state: string; summary?: string; progress: view.LinkProgress };

const figure = (head: string, field: keyof view.LinkProgress, text: (n: number) => string): Column<Copy> => ({
  head,
  kind: "number",
  cell: ({ state, progress }) => (state === view.LinkOpen || progress[field] < 0 ? unknown : text(progress[field])),
});

const seconds = (n: number) => (n ? duration(n * 1000) : "0 s");

const progress: Column<Copy>[] = [
  { head: "State", cell: ({ state, summary }) => <Badge tone={tones[state]}>{summary ?? state}</Badge> },
  figure("Records behind", "records_behind", count),
  figure("Time behind", "seconds_behind", seconds),
  figure("Rate", "bytes_per_second", (n) => `${size(n)}/s`),
  figure("Time left", "seconds_left", seconds),
];

const source = (link: view.Link) =>
  link.deleted ? "none: the link was deleted" : visible(link.options.from.join(", "));

export function Links() {
  const asked = useDocument<view.Links>(view.PathLinks, refreshMs);
  return (
    <Screen title="Links">
      <Loaded asked={asked}>
        {({ links }) => (
          <Table<view.Link>
            label="Links"
            rows={links}
            empty={
              <>
                <p>No links. A link copies another Kafka cluster with the same offsets, to migrate or as a standby.</p>
                <Command text="firn link create old --from HOST:PORT" />
              </>
            }
            columns={[
              { head: "Link", cell: (l) => <a href={href(["links", l.name])}>{l.name}</a> },
              { head: "Source", kind: "prose", cell: source },
              ...progress,
              { head: "Topics", kind: "number", cell: (l) => count(l.topics.length) },
              { head: "Warnings", kind: "number", cell: (l) => count(problems(l).length + l.events.length) },
            ]}
          />
        )}
      </Loaded>
    </Screen>
  );
}

/** verbOf is what can be done to a topic in the given state. */
const verbOf = (state: string) =>
  state === view.LinkPaused ? "Resume" : state === view.LinkOpen || state === view.LinkStopped ? undefined : "Pause";

/** verbsOf is what can be done to a whole link. Both apply while only some of its topics are paused. */
function verbsOf({ state, topics }: view.Link): string[] {
  const verbs = ["Pause", "Resume"].filter((verb) => [{ state }, ...topics].some((t) => verbOf(t.state) === verb));
  return verbs.length > 0 ? verbs : ["Pause"];
}

export function Link({ name }: { name: string }) {
  const asked = useDocument<view.Links>(view.PathLinks, refreshMs);
  const link = asked.data?.links.find((l) => l.name === name);
  const may = asked.data?.change;
  const actions = link && !link.deleted && link.state !== view.LinkOpen && (
    <>
      {verbsOf(link).map((verb) => (
        <Act may={may} onClick={opens(<PauseOrResume name={name} verb={verb} />)}>
          {verb}
        </Act>
      ))}
      <Act may={may} kind="primary" onClick={opens(<Promote name={name} />)}>
        Promote
      </Act>
    </>
  );
  return (
    <Screen title={visible(name)} within="links" actions={actions}>
      <Loaded asked={asked}>
        {() => (link ? <Status link={link} may={may} /> : <Empty>This link does not exist.</Empty>)}
      </Loaded>
    </Screen>
  );
}

const problems = ({ reason, topics, groups, skipped, warnings, throttled_ms }: view.Link) => [
  ...(reason ? [reason] : []),
  ...topics
    .filter((t) => t.written_at_source > 0)
    .map(
      (t) =>
        `Topic ${t.topic} has grown by ${counted(t.written_at_source, "record")} at the source since its promotion. ` +
        "This cluster does not get such records. Move the remaining producers.",
    ),
  ...groups
    .filter((g) => g.active === view.LinkGroupOnBoth)
    .map((g) => `Group ${g.group} is active on both sides. Stop its consumers at the source.`),
  ...topics
    .filter((t) => t.reason && !(reason && t.state === view.LinkWaiting))
    .map((t) => `Topic ${t.topic} is ${t.state}: ${t.reason}. ${t.advice ?? ""}`),
  ...skipped.map((s) => `Topic ${s.topic} is not copied: ${s.reason}`),
  ...warnings,
  ...(throttled_ms > 0 ? [`A quota at the source delays requests by ${duration(throttled_ms)}`] : []),
];

function Status({ link, may }: { link: view.Link; may?: view.Action }) {
  const [all, setAll] = useState(false);
  const notes = problems(link);
  const change = ({ topic, state }: view.LinkTopic, verb = verbOf(state)) =>
    verb && (
      <Act
        may={may}
        kind="small"
        label={`${verb} ${topic}`}
        onClick={opens(<PauseOrResume name={link.name} verb={verb} topic={topic} />)}
      >
        {verb}
      </Act>
    );
  return (
    <>
      <Facts facts={Object.fromEntries(progress.map(({ head, cell }) => [head, cell(link)]))} />
      <Facts
        plain
        facts={{
          Source: source(link),
          Cluster: visible(link.source),
          "Last response": link.contact_at > 0 ? <Time at={link.contact_at} /> : unknown,
          "Rate limit": link.options.rate ? `${size(link.options.rate)}/s` : undefined,
          Retention: link.deleted ? undefined : link.options.keep ? "independent of the source" : "follows the source",
        }}
      />
      {notes.slice(0, all ? undefined : maxNotes).map((text) => (
        <Note tone="warning">
          <Prose text={text} />
        </Note>
      ))}
      {!all && notes.length > maxNotes && (
        <Act onClick={() => setAll(true)}>Show all {count(notes.length)} warnings</Act>
      )}
      <Section title="Topics">
        <Table<view.LinkTopic>
          label="Topics"
          rows={link.topics}
          empty="The link has no topics yet."
          columns={[
            { head: "Topic", cell: (t) => <TopicLink name={t.topic} /> },
            ...progress,
            { head: "Partitions", kind: "number", cell: (t) => count(t.partitions) },
            { head: "Actions", kind: "buttons", cell: change },
          ]}
        />
      </Section>
      <Listing
        title="Gaps and truncations"
        rows={link.events}
        columns={[
          { head: "Time", cell: (e) => <Time at={e.at} precision="minute" /> },
          { head: "Partition", cell: (e) => <Name name={e.partition < 0 ? e.topic : `${e.topic}-${e.partition}`} /> },
          {
            head: "Offsets",
            cell: (e) => (e.partition < 0 ? unknown : `${offset(e.start_offset)} to ${offset(e.end_offset - 1)}`),
          },
          { head: "Cause", kind: "prose", cell: (e) => events[e.kind] ?? e.kind },
        ]}
      />
      <Listing
        title="Groups"
        rows={link.groups}
        columns={[
          { head: "Group", cell: (g) => <GroupLink name={g.group} /> },
          {
            head: "Active",
            cell: (g) => (
              <Badge tone={g.active === view.LinkGroupOnBoth ? "warning" : "plain"}>{sides[g.active]}</Badge>
            ),
          },
        ]}
      />
      <Listing
        title="Open transactions"
        rows={link.transactions}
        columns={[
          { head: "Partition", cell: (t) => <Name name={`${t.topic}-${t.partition}`} /> },
          { head: "Last record", cell: (t) => <Time at={t.written_at} /> },
          { head: "Producer id", kind: "number", cell: (t) => offset(t.producer_id) },
          { head: "First offset", kind: "number", cell: (t) => offset(t.offset) },
        ]}
      />
    </>
  );
}

function Listing<T>({ title, rows, columns }: { title: string; rows: T[]; columns: Column<T>[] }) {
  return rows.length === 0 ? null : (
    <Section title={title}>
      <Table label={title} rows={rows} columns={columns} />
    </Section>
  );
}

function PauseOrResume({ name, verb, topic }: { name: string; verb: string; topic?: string }) {
  const body: view.LinkChange = { topics: topic ? [topic] : undefined };
  const act = () => call<view.Done>("POST", address(view.PathLinks, [name, verb.toLowerCase()]), { body });
  return (
    <FormDialog title={`${verb} ${topic ? `topic ${topic}` : "all topics"} of link ${name}`} submit={verb} act={act}>
      <p>Paused topics stay readable. Records that the source deletes during a pause are never copied.</p>
    </FormDialog>
  );
}

function Promote({ name }: { name: string }) {
  const act = async () => {
    const { topics, warnings } = await call<view.LinkPromotion>("POST", address(view.PathLinks, [name, "promote"]), {
      body: {},
    });
    return { done: [`Promoted ${counted(topics.length, "topic")}.`, ...warnings].join(" ") };
  };
  return (
    <FormDialog title={`Promote link ${name}`} submit="Promote" danger act={act}>
      <p>
        Stop the producers at the source first. This waits up to a minute for the last records and open transactions,
        and then opens all topics for writes. Later records of the source are not copied.
      </p>
      <p>
        If the source is lost, run <code>firn link promote {name} --now</code>.
      </p>
    </FormDialog>
  );
}
