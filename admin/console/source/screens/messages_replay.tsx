// Copying what a search finds to another topic.
import { useState } from "preact/hooks";
import { lines, reason } from "../api";
import { counted, size } from "../format";
import { FormDialog } from "../parts/dialog";
import { Check, Field, type Values } from "../parts/form";
import { Note, tell } from "../parts/screen";
import { Meter, Prose } from "../parts/text";
import { address, type Query } from "../route";
import * as view from "../view";

const switches = [
  ["create", "Create the topic if it does not exist"],
  ["keep_partitions", "Keep partition numbers"],
  ["keep_timestamps", "Keep timestamps"],
  ["force", "Force, even if the destination would delete or misread records"],
] as const;

/** Run is a preview or a copy. It is shown only while the form has the options that it was made for. */
type Run = { options: view.Replay; preview: boolean; last?: view.ReplayUpdate; notes: string[]; error?: string };

/** Rest is what a failed copy has left to do. copied counts the records of all attempts. */
type Rest = { range: string; copied: number };

/** Replay counts and checks the matching records, and then copies them. After a failure it resumes with the rest. */
export function Replay({ topic, query }: { topic: string; query: Query }) {
  const [options, setOptions] = useState<view.Replay>({ to: "" });
  const [latest, setLatest] = useState<Run>();
  const [copying, setCopying] = useState(false);
  const [rests] = useState(() => new Map<string, Rest>());
  const to = options.to.trim();
  const rest = rests.get(to);
  const run = latest?.options === options ? latest : undefined;
  const plan = run?.preview && run.last?.end === view.EndDone ? run.last : undefined;

  const act = async ({ rate }: Values, signal: AbortSignal) => {
    const range = plan?.range ?? rest?.range;
    const body: view.Replay = { ...options, to, preview: !plan, range, records_per_second: Number(rate) };
    const path = address(view.PathMessages, [topic, "replay"], query);
    let now: Run = { options, preview: !plan, notes: plan ? run!.notes : [] };
    const copied = () => (rest?.copied ?? 0) + (now.last?.records ?? 0);
    setCopying(Boolean(plan));
    setLatest(now);
    try {
      for await (const last of lines<view.ReplayUpdate>("POST", path, { body, signal })) {
        setLatest((now = { ...now, last, notes: [...new Set([...now.notes, ...(last.notes ?? [])])] }));
        if (plan && last.range) rests.set(to, { range: last.range, copied: copied() });
      }
      if (plan) return { done: `Copied ${counted(copied(), "record")} to ${to}.` };
    } catch (error) {
      if (plan && signal.aborted) tell(`Stopped the replay after copying at least ${counted(copied(), "record")}.`);
      // An HTTP status means that the copy has not begun.
      const unplaced = plan && !now.last?.range && !(error as Error).cause;
      const warning = "Warning: it is not known how far the replay got, so another attempt may copy records twice.";
      setLatest({ ...now, notes: unplaced ? [...now.notes, warning] : now.notes, error: reason(error) });
    } finally {
      setCopying(false);
    }
    return undefined;
  };
  return (
    <FormDialog
      title={`Replay from ${topic}`}
      submit={copying ? "Copying" : plan ? `Copy ${counted(plan.records, "record")}` : "Preview"}
      unready={plan?.records === 0}
      act={act}
    >
      <p>
        Copies all {query.isolation !== "read_uncommitted" && "committed "}matches of this search to another topic, not
        only the rows shown. Closing this dialog stops the replay.
      </p>
      <fieldset class="replay" disabled={copying}>
        <div class="row">
          <Field
            label="Destination topic"
            name="to"
            required
            value={options.to}
            onValue={(to) => setOptions((before) => ({ ...before, to }))}
          />
          <Field label="Records per second" name="rate" digits value="1000" placeholder="no limit" />
        </div>
        {switches.map(([name, label]) => (
          <Check
            label={label}
            checked={Boolean(options[name])}
            onChecked={(on) => setOptions((before) => ({ ...before, [name]: on }))}
          />
        ))}
      </fieldset>
      {run && <Outcome run={run} />}
      {rest && !copying && (
        <Note tone="warning">
          The replay stopped after copying at least {counted(rest.copied, "record")} to {to}. The next preview and copy
          cover only the rest, which may repeat the records that were being written.
        </Note>
      )}
    </FormDialog>
  );
}

function Outcome({ run: { preview, last, notes, error } }: { run: Run }) {
  return (
    <>
      {notes.map((note) => (
        <Note tone={note.startsWith("Warning") ? "warning" : "plain"}>
          <Prose text={note} />
        </Note>
      ))}
      {error ? (
        <Note tone="bad">
          <Prose text={error} />
        </Note>
      ) : (
        last && (
          <Note>
            {preview ? "Counted" : "Copied"} <strong>{counted(last.records, "record")}</strong> ({size(last.bytes)}).{" "}
            {!last.end && <Meter part={last.progress.offsets} whole={last.progress.total_offsets} />}
          </Note>
        )
      )}
    </>
  );
}
