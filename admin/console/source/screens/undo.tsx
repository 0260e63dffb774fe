// The deleted topics and hidden records that can be brought back, below the list of topics.
import { call, refreshMs, useDocument } from "../api";
import { count, counted, duration, offset, size, unknown } from "../format";
import { FormDialog, opens } from "../parts/dialog";
import { Check, Field, pairs, type Values } from "../parts/form";
import { Act, Note, Section, Unloaded } from "../parts/screen";
import { Table } from "../parts/table";
import { Name, Time, TopicLink } from "../parts/text";
import { address } from "../route";
import * as view from "../view";

export function Undo() {
  const asked = useDocument<view.Undo>(view.PathUndo, refreshMs);
  const { data } = asked;
  if (!data) return <Unloaded title="Deleted topics and hidden records" asked={asked} />;
  const bringBack = (what: string, dialog: () => void) => (
    <Act may={data.change} kind="small" label={`Bring back ${what}`} onClick={dialog}>
      Bring back
    </Act>
  );
  return (
    <>
      {data.topics.length > 0 && (
        <Section title="Deleted topics">
          <Table
            label="Deleted topics"
            rows={data.topics}
            pageName="deleted"
            columns={[
              { head: "Name", cell: (t) => <Name name={t.topic} /> },
              { head: "Deleted", cell: (t) => <Time at={t.deleted_at} /> },
              { head: "Partitions", kind: "number", cell: (t) => count(t.partitions.length) },
              { head: "Remote size", kind: "number", cell: (t) => size(t.bytes) },
              { head: "Time left", kind: "number", cell: (t) => (t.left_ms < 0 ? "no limit" : duration(t.left_ms)) },
              { head: "Actions", kind: "buttons", cell: (t) => bringBack(t.topic, opens(<UndoTopic topic={t} />)) },
            ]}
          />
        </Section>
      )}
      {data.records.length > 0 && (
        <Section title="Hidden records">
          <Table
            label="Hidden records"
            rows={data.records}
            pageName="hidden"
            columns={[
              { head: "Topic", cell: (r) => <TopicLink name={r.topic} /> },
              { head: "Partition", kind: "number", cell: (r) => r.partition },
              { head: "Offsets", kind: "number", cell: (r) => `${offset(r.from)} to ${offset(r.to - 1)}` },
              { head: "Remote size", kind: "number", cell: (r) => (r.bytes < 0 ? unknown : size(r.bytes)) },
              { head: "Time left", kind: "number", cell: (r) => (r.held ? "under hold" : duration(r.left_ms)) },
              {
                head: "Actions",
                kind: "buttons",
                cell: (r) => bringBack(`the records of ${r.topic}`, opens(<UndoRecords topic={r.topic} />)),
              },
            ]}
          />
        </Section>
      )}
    </>
  );
}

const incomplete = (topic: view.DeletedTopic) => topic.partitions.filter((p) => p.state !== view.UndoComplete);

function UndoTopic({ topic }: { topic: view.DeletedTopic }) {
  const act = async ({ name = "", loss }: Values) => {
    const body: view.UndoTopic = { topic_id: topic.topic_id, as: name.trim(), accept_loss: Boolean(loss) };
    const undone = await call<view.UndoneTopic>("POST", address(view.PathUndo, ["topics", topic.topic]), { body });
    const gaps = incomplete(undone.deleted).length;
    const missing = gaps > 0 ? ` The last records of ${counted(gaps, "partition")} may be missing.` : "";
    return { done: `Brought back topic ${undone.topic}.${missing}` };
  };
  const gaps = incomplete(topic);
  return (
    <FormDialog title={`Bring back topic ${topic.topic}`} submit="Bring back" act={act}>
      <p>It comes back with its settings, its records and the offsets of {counted(topic.groups.length, "group")}.</p>
      {gaps.length > 0 && (
        <Note tone="warning">
          The bucket may lack records of {counted(gaps.length, "partition")}, such as those of partition{" "}
          {gaps[0]!.partition} from offset {offset(gaps[0]!.end)} on.
        </Note>
      )}
      <Field
        label="Name"
        name="name"
        required={topic.name_taken}
        placeholder={topic.name_taken ? undefined : topic.topic}
        hint={topic.name_taken ? "Another topic has its name now." : undefined}
      />
      {gaps.some((p) => p.state === view.UndoUploading) && (
        <Check label="Accept the loss of records that are not uploaded yet" name="loss" />
      )}
    </FormDialog>
  );
}

function UndoRecords({ topic }: { topic: string }) {
  const act = async ({ settings }: Values) => {
    const body: view.UndoRecords = { settings: Object.fromEntries(pairs(settings, "setting")) };
    const undone = await call<view.UndoneRecords>("POST", address(view.PathUndo, ["records", topic]), { body });
    const groups = [...new Set(undone.skipped.map((range) => range.group))];
    const again = undone.hidden_again.length > 0 ? " Retention will hide some of them again." : "";
    const past = groups.length > 0 ? ` These groups are past them: ${groups.join(", ")}.` : "";
    const unsure = undone.table_unknown ? " Its table may lack them." : "";
    const table = undone.table_gaps.length > 0 ? " Its table was created later, and lacks them." : unsure;
    return { done: `Brought back the hidden records of ${topic}.${again}${past}${table}` };
  };
  return (
    <FormDialog title={`Bring back the records of ${topic}`} submit="Bring back" act={act}>
      <p>The hidden records of all partitions come back. Committed offsets do not move.</p>
      <Field
        label="Settings to change first"
        name="settings"
        rows={2}
        hint="One NAME=VALUE per line, such as retention.ms=-1 if retention removed the records."
      />
    </FormDialog>
  );
}
