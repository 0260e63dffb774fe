// Writing to topics: one message, or what a search finds.
import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { call, lines } from "../api";
import { counted, size } from "../format";
import { FormDialog } from "../parts/dialog";
import { Check, Field, pairs, type Values } from "../parts/form";
import { Note, tell } from "../parts/screen";
import { Meter, Prose } from "../parts/text";
import { address, type Query, route } from "../route";
import * as view from "../view";

/** produced counts the messages produced here that the current search would miss without a restart. */
export const produced = signal(0);

const encodings: [string, string][] = [
  ["text", "Text"],
  ["hex", "Hexadecimal"],
  ["base64", "Base64"],
];

export function Produce({ topic }: { topic: string }) {
  const [tombstone, setTombstone] = useState(false);
  const act = async (form: Values) => {
    const body: view.NewMessage = {
      partition: form.partition ? Number(form.partition) : undefined,
      key: form.key || null,
      value: tombstone ? null : (form.value ?? ""),
      headers: pairs(form.headers, "header").map(([key, value]) => ({ key, value })),
      key_encoding: form.key_encoding,
      value_encoding: form.value_encoding,
    };
    const { partition, offset } = await call<view.Produced>("POST", address(view.PathMessages, [topic]), { body });
    if (route.value.query.start !== "live") produced.value++;
    return { done: `Produced the message at offset ${offset} of partition ${partition}.` };
  };
  return (
    <FormDialog title={`Produce to ${topic}`} submit="Send" act={act}>
      <div class="row">
        <Field label="Key" name="key" placeholder="null" />
        <Field label="Key encoding" name="key_encoding" options={encodings} />
      </div>
      {!tombstone && <Field label="Value" name="value" rows={6} />}
      <Check label="Null value (tombstone)" checked={tombstone} onChecked={setTombstone} />
      <div class="row">
        {!tombstone && <Field label="Value encoding" name="value_encoding" options={encodings} />}
        <Field label="Partition" name="partition" digits placeholder="by key" />
      </div>
      <Field label="Headers" name="headers" rows={2} hint="One NAME=VALUE per line." />
    </FormDialog>
  );
}

/** Replay counts the matching records, and then copies them. After a failure it can resume with the rest. */
export function Replay({ topic, query }: { topic: string; query: Query }) {
  const [plan, setPlan] = useState<view.ReplayUpdate>();
  const [step, setStep] = useState<view.ReplayUpdate & { preview: boolean }>();
  const [notes, setNotes] = useState<string[]>([]);
  const act = async (form: Values, signal: AbortSignal) => {
    const body: view.Replay = {
      to: form.to!.trim(),
      preview: !plan,
      range: plan?.range,
      records_per_second: Number(form.rate),
      keep_partitions: Boolean(form.partitions),
      keep_timestamps: Boolean(form.timestamps),
      force: Boolean(form.force),
    };
    let last: view.ReplayUpdate | undefined;
    try {
      for await (last of lines<view.ReplayUpdate>("POST", address(view.PathMessages, [topic, "replay"], query), {
        body,
        signal,
      })) {
        const said = last.notes ?? [];
        setStep({ ...last, preview: !plan });
        setNotes((before) => [...new Set([...before, ...said])]);
      }
    } finally {
      if (plan && signal.aborted)
        tell(`Stopped the replay after copying at least ${counted(last?.records ?? 0, "record")}.`);
      // If the remaining range is unknown, discard the plan: repeating it would copy records twice.
      if (plan && last) setPlan(last.range ? { ...last, records: plan.records - last.records } : undefined);
    }
    if (plan && last?.end === view.EndDone) return { done: `Copied ${counted(last.records, "record")} to ${body.to}.` };
    if (!plan) setPlan(last);
    return undefined;
  };
  return (
    <FormDialog
      title={`Replay from ${topic}`}
      submit={plan ? `Copy ${counted(plan.records, "record")}` : "Preview"}
      unready={plan?.records === 0}
      act={act}
    >
      <p>
        Copies all {query.isolation !== "read_uncommitted" && "committed "}matches of this search to another topic, not
        only the rows shown. Closing this dialog stops the replay.
      </p>
      <div
        class="row"
        onInput={(event) =>
          (event.target as HTMLInputElement).name === "to" && (setPlan(undefined), setStep(undefined))
        }
      >
        <Field label="Destination topic" name="to" required />
        <Field label="Maximum records per second" name="rate" digits value="1000" placeholder="no limit" />
      </div>
      <div>
        <Check label="Keep partition numbers" name="partitions" />
        <Check label="Keep timestamps" name="timestamps" />
        <Check label="Force, even if the destination would delete or misread records" name="force" />
      </div>
      {notes.map((note) => (
        <Note>
          <Prose text={note} />
        </Note>
      ))}
      {step && (
        <Note>
          {step.preview ? "Counted" : "Copied"} <strong>{counted(step.records, "record")}</strong> ({size(step.bytes)}).{" "}
          {!step.end && <Meter part={step.progress.offsets} whole={step.progress.total_offsets} />}
        </Note>
      )}
    </FormDialog>
  );
}
