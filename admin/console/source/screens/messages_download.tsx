// Downloads. The page receives a file before it saves it, because a browser does not say why a download has failed.
import { useEffect, useRef, useState } from "preact/hooks";
import { link, lost, reason, send } from "../api";
import { counted, size } from "../format";
import { Check } from "../parts/form";
import { Note } from "../parts/screen";
import { Prose } from "../parts/text";
import { address } from "../route";
import { type DownloadSummary, PathMessages } from "../view";
import type { Search } from "./messages_search";

/** maxBytes limits a file that the page holds. A larger one needs a plain link, which streams it to the disk. */
const maxBytes = 1 << 30;
/** summaryBytes exceeds the size of any summary line. */
const summaryBytes = 1 << 20;

const tooLarge = `The file exceeds ${size(maxBytes)}, which is more than this page can hold.`;

export function save(file: Blob, name: string) {
  const href = URL.createObjectURL(file);
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/** receive fetches a download with its summary, and fails unless the file is complete. */
async function receive(path: string, signal: AbortSignal, onBytes: (bytes: number) => void) {
  let bytes = 0;
  const counter = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, next) {
      onBytes((bytes += chunk.length));
      if (bytes > maxBytes) next.error();
      else next.enqueue(chunk);
    },
  });
  const body = (await send("GET", path, { signal })).body!.pipeThrough(counter);
  const all = await new Response(body)
    .blob()
    .catch(() => Promise.reject(new Error(bytes > maxBytes ? tooLarge : lost)));
  const end = new Uint8Array(await all.slice(-summaryBytes).arrayBuffer());
  const line = end.subarray(end.lastIndexOf(10, -2) + 1);
  const summary: DownloadSummary = JSON.parse(new TextDecoder().decode(line));
  if (summary.error) throw new Error(summary.error);
  return { file: all.slice(0, all.size - line.length, "application/octet-stream"), summary };
}

type State = { bytes?: number; name?: string; summary?: DownloadSummary; error?: string; direct?: string };

/** useDownloads returns the buttons that download a search's matches, and the report of the latest download. */
export function useDownloads(search: Search) {
  const [state, setState] = useState<State>({});
  const [stored, setStored] = useState(false);
  const request = useRef<AbortController>(null);
  const stop = () => (request.current?.abort(), setState({}));
  useEffect(() => () => (stop(), setStored(false)), [search]);
  const start = async (as: string) => {
    stop();
    const { signal } = (request.current = new AbortController());
    const path = (summary?: string) =>
      address(PathMessages, [search.topic, "download"], {
        ...search.query,
        as,
        content: stored ? "stored" : "decoded",
        summary,
      });
    const show = (next: State) => signal.aborted || setState(next);
    show({ bytes: 0 });
    try {
      const { file, summary } = await receive(path("true"), signal, (bytes) => show({ bytes }));
      const name = `${search.topic}.${as}`;
      save(file, name);
      show({ name, summary });
    } catch (error) {
      show({ error: reason(error), direct: reason(error) === tooLarge ? link(path()) : undefined });
    }
  };
  const buttons = (
    <>
      {search.decoded && search.fields.length === 0 && (
        <Check label="Download stored bytes" checked={stored} onChecked={setStored} />
      )}
      <button class="small" onClick={() => start("jsonl")}>
        Download all
      </button>
      <button class="small" onClick={() => start("csv")}>
        Download as CSV
      </button>
    </>
  );
  return { buttons, report: <Report {...state} stop={stop} /> };
}

function Report({ bytes, name, summary, error, direct, stop }: State & { stop: () => void }) {
  const element = useRef<HTMLElement>(null);
  useEffect(() => element.current?.scrollIntoView({ block: "nearest" }), [bytes === undefined, summary, error]);
  if (bytes === undefined && !summary && !error) return null;
  const warnings = [...(summary?.where?.problems ?? []), ...(summary?.notes ?? [])];
  return (
    <section ref={element} aria-label="Download">
      {bytes !== undefined && (
        <div class="progress" data-state="running">
          <span>Downloading: {size(bytes)}. Leaving this search stops the download.</span>
          <button class="small" onClick={stop}>
            Stop downloading
          </button>
        </div>
      )}
      {error && (
        <Note tone="bad">
          The download failed, and nothing was saved. <Prose text={error} />{" "}
          {direct && (
            <a download href={direct}>
              Download it directly
            </a>
          )}
        </Note>
      )}
      {summary && (
        <Note tone={warnings.length > 0 ? "warning" : "plain"}>
          <p role="status">
            Downloaded {counted(summary.records, "record")} as {name}.
          </p>
          {warnings.map((warning) => (
            <p>
              <Prose text={warning} />
            </p>
          ))}
        </Note>
      )}
    </section>
  );
}
