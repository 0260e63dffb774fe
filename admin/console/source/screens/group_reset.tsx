// The dialog that resets a group's offsets.
import { useState } from "preact/hooks";
import { call, useDocument } from "../api";
import { count, counted, offset, time, visible } from "../format";
import { FormDialog, usePreview } from "../parts/dialog";
import { Field, type Values } from "../parts/form";
import { Note } from "../parts/screen";
import { Table } from "../parts/table";
import { Name, Prose, utc } from "../parts/text";
import { address, type Query } from "../route";
import * as view from "../view";
import { examples, parseWhen } from "../when";

/** targets are the offset reset options, each with its text and an optional input field. */
const targets: Record<string, { words: string; label?: string; hint?: string }> = {
  start: { words: "Earliest: consume everything again" },
  end: { words: "Latest: skip everything" },
  time: { words: "A time" },
  offset: { words: "An offset", label: "Offset" },
  shift: { words: "Shift by a number of records", label: "Records", hint: "-100 rewinds, 100 skips ahead." },
  group: { words: "Another group's offsets", label: "Group" },
};

function resetQuery({ target, detail = "", topic, partitions, at }: Values): Query {
  const where = { topic: topic && partitions ? `${topic}:${partitions.replaceAll(" ", "")}` : topic };
  if (target === "shift" || target === "group") return { ...where, [target]: detail };
  if (target !== "time") return { ...where, to: target === "offset" ? detail : target };
  if (!at) throw new Error(`“${detail}” is not a valid time. Examples: ${examples}.`);
  return { ...where, to: `@${at}` };
}

/** When is a field for a time, which it submits as `at`. As in a search, the newest record supplies a missing year. */
function When({ topics }: { topics: string[] }) {
  const [typed, setTyped] = useState("");
  const { data, error } = useDocument<view.TopicSizes>(view.PathSizes);
  if (!data && !error) return <p class="loading">Loading…</p>;
  const newest = data?.topics.reduce((ms, t) => (topics.includes(t.name) ? Math.max(ms, t.newest) : ms), -1) ?? -1;
  const at = parseWhen(typed, { now: Date.now(), utc: utc.value, near: newest < 0 ? undefined : newest });
  const hint = at === undefined ? examples : time(at, utc.value, "minute");
  return (
    <>
      <Field label="Time" name="detail" value={typed} onValue={setTyped} hint={hint} required />
      <input type="hidden" name="at" value={at ?? ""} />
    </>
  );
}

/** Reset applies only the previewed offsets. Changing a field discards the preview. */
export function Reset({ name, topics }: { name: string; topics: string[] }) {
  const [target, setTarget] = useState("start");
  const [topic, setTopic] = useState("");
  const { preview: plan, load, discard } = usePreview<view.ResetPlan>();
  const path = address(view.PathGroups, [name, "reset"]);
  const act = async (form: Values) => {
    if (!plan) return void (await load(call("GET", address(path, [], resetQuery(form)))));
    const body: view.Reset = { partitions: plan.partitions };
    return call<view.Done>("POST", path, { body }).finally(discard);
  };
  const { label, hint } = targets[target]!;
  return (
    <FormDialog
      title={`Reset ${visible(name)}`}
      wide={Boolean(plan)}
      submit={plan ? `Reset ${counted(plan.partitions.length, "partition")}` : "Preview"}
      unready={plan && (!plan.reset.allowed || plan.partitions.length === 0)}
      onInput={discard}
      act={act}
    >
      <div class="row">
        <Field
          label="Reset to"
          name="target"
          value={target}
          onValue={setTarget}
          options={Object.entries(targets).map(([key, { words }]) => [key, words])}
        />
        {target === "time" && <When topics={topic ? [topic] : topics} />}
        {label && <Field key={target} label={label} name="detail" hint={hint} digits={target === "offset"} required />}
      </div>
      <div class="row">
        <Field
          label="Topic"
          name="topic"
          value={topic}
          onValue={setTopic}
          options={[["", "All of the group's topics"], ...topics]}
        />
        {topic && <Field label="Partitions" name="partitions" placeholder="all, or 0,1,2" />}
      </div>
      {plan && !plan.reset.allowed && (
        <Note tone="warning">
          <Prose text={plan.reset.why ?? ""} />
        </Note>
      )}
      {plan && target === "time" && plan.partitions.every((p) => Number(p.lag) === 0) && (
        <Note tone="warning">No record is that new, so the group skips everything.</Note>
      )}
      {plan && <Plan partitions={plan.partitions} />}
    </FormDialog>
  );
}

function Plan({ partitions }: { partitions: view.PlannedOffset[] }) {
  const effect = ({ committed, offset }: view.PlannedOffset) => {
    const moved = BigInt(offset) - BigInt(committed);
    if (Number(committed) < 0) return "starts there";
    return moved === 0n
      ? "unchanged"
      : moved < 0n
        ? `rewinds ${count(String(-moved))}`
        : `skips ${count(String(moved))}`;
  };
  return (
    <Table
      label="Reset preview"
      rows={partitions}
      empty="There are no partitions to reset."
      columns={[
        { head: "Topic", cell: (p) => <Name name={p.topic} /> },
        { head: "Partition", kind: "number", cell: (p) => p.partition },
        { head: "From", kind: "number", cell: (p) => offset(p.committed) },
        { head: "To", kind: "number", cell: (p) => <strong>{p.offset}</strong> },
        { head: "New lag", kind: "number", cell: (p) => count(p.lag) },
        {
          head: "Effect",
          kind: "prose",
          cell: (p) => (
            <>
              {effect(p)} <small>{p.note}</small>
            </>
          ),
        },
      ]}
    />
  );
}
