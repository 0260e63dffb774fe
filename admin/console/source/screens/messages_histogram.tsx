// The histogram of a search. It is a request of its own, because it reads beyond the rows that are shown.
import { useEffect, useRef, useState } from "preact/hooks";
import { lines, reason } from "../api";
import { count, counted, duration } from "../format";
import { Chart } from "../parts/chart";
import { Note } from "../parts/screen";
import { Meter, Prose } from "../parts/text";
import { address, go, here } from "../route";
import { EndBudget, EndDone, type HistogramUpdate, PathMessages } from "../view";
import type { Search } from "./messages_search";

function statusOf({ counts, untimed, estimated, end }: HistogramUpdate, running: boolean): string {
  const total = counted(
    counts.reduce((sum, n) => sum + n, untimed),
    "message",
  );
  const without = untimed > 0 ? `, ${count(untimed)} without a timestamp` : "";
  if (estimated) return `Estimate: about ${total}${without}`;
  if (end === EndDone) return total + without;
  const why = running ? "still counting" : end === EndBudget ? "stopped at the scan limit" : "stopped";
  return `Partial, ${why}: ${total}${without}`;
}

function select(from: number, until: number) {
  const written = (at: number) => new Date(at).toISOString();
  go(here({ start: "time", time: written(from), until: written(until), offset: undefined, open: undefined }));
}

export function Histogram({ search }: { search: Search }) {
  const [shown, setShown] = useState<HistogramUpdate>();
  const [running, setRunning] = useState(true);
  const [error, setError] = useState("");
  const request = useRef<AbortController>(null);
  useEffect(() => {
    const { signal } = (request.current = new AbortController());
    const path = address(PathMessages, [search.topic, "histogram"], { ...search.query, fields: undefined });
    const read = async () => {
      for await (const update of lines<HistogramUpdate>("GET", path, { signal })) setShown(update);
    };
    (setShown(undefined), setError(""), setRunning(true));
    read()
      .catch((failure) => signal.aborted || setError(reason(failure)))
      .finally(() => signal.aborted || setRunning(false));
    return () => request.current?.abort();
  }, [search]);
  const status = (
    <div class="progress" data-state={running ? "running" : undefined}>
      <span>{shown ? statusOf(shown, running) : running ? "Counting…" : "Nothing was counted."}</span>
      {Boolean(shown?.counts.length) && <small>Drag across the bars, or click one, to search that time.</small>}
      {running && shown && <Meter part={shown.progress.offsets} whole={shown.progress.total_offsets} />}
      {running && (
        <button class="small" onClick={() => (request.current?.abort(), setRunning(false))}>
          Stop counting
        </button>
      )}
    </div>
  );
  // The search shows its own error, which is the same for an invalid query, and the problems of the rows it has read.
  const unseen = search.problems.value.length === 0 && shown?.where?.problems?.join(" ");
  const problem = (error !== search.error.value && error) || unseen;
  return (
    <section class="histogram" aria-label="Histogram">
      {shown?.counts.length ? (
        <Chart
          title={`Messages per ${duration(shown.step_ms)}`}
          times={shown.counts.map((_, i) => shown.start + i * shown.step_ms)}
          series={{ Messages: shown.counts }}
          format={count}
          bars={{ stepMs: shown.step_ms, onRange: select }}
        >
          {status}
        </Chart>
      ) : (
        status
      )}
      {problem && (
        <Note tone="warning">
          <Prose text={problem} />
        </Note>
      )}
    </section>
  );
}
