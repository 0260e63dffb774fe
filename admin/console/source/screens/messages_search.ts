// The state of a running message search.
import { batch, signal } from "@preact/signals";
import { lines, reason } from "../api";
import { address, type Query } from "../route";
import { EndBudget, EndDone, type Message, type MessagesUpdate, PathMessages, type SearchProgress } from "../view";

/** searchNames are the URL query parameters that define a search. time and until form a time window. */
export const searchNames = [
  "start",
  "offset",
  "time",
  "until",
  "max_lateness",
  "partition",
  "key",
  "key_encoding",
  "value",
  "header",
  "exact",
  "regex",
  "ignore_case",
  "isolation",
  "markers",
  "where",
  "fields",
  "histogram",
];

/** pageRows is the number of rows before "More", and the most in one update of a live search. */
const pageRows = 50;

/** keptRows limits the rows in memory. The earliest are dropped, so that a page can stay open for days. */
const keptRows = { live: 200, other: 2000 };

export class Search {
  readonly rows = signal<Message[]>([]);
  readonly progress = signal<SearchProgress | undefined>(undefined);
  /** state is "running", "stopped", or the end reason from the API. */
  readonly state = signal("running");
  readonly error = signal("");
  readonly notes = signal<string[]>([]);
  /** problems says why the expression or the fields do not fit the records. missing counts those that lack a field. */
  readonly problems = signal<string[]>([]);
  missing = 0;
  /** decoded is true once a row has had a schema. */
  decoded = false;
  readonly command = signal("");
  /** found counts all rows received, including dropped ones. skipped counts the rows that a live search omitted. */
  found = 0;
  skipped = 0;
  readonly live: boolean;
  private cursor?: string;
  /** before has the totals of the whole search up to the cursor. A request counts only its own part. */
  private before = { missing: 0, skipped: 0, bytes: 0, offsets: 0 };
  private running?: AbortController;

  constructor(
    readonly topic: string,
    readonly query: Query,
  ) {
    this.live = query.start === "live";
  }

  /** fields are the paths that have columns of their own. */
  get fields(): string[] {
    return String(this.query.fields ?? "")
      .split(",")
      .map((path) => path.trim())
      .filter(Boolean);
  }

  /** hasMore reports whether the search can continue. */
  get hasMore(): boolean {
    return this.state.value !== EndDone && (this.live || this.cursor !== undefined || this.found === 0);
  }

  /** run starts the search, or continues it after the current rows. */
  async run() {
    const { signal } = (this.running = new AbortController());
    batch(() => ((this.state.value = "running"), (this.error.value = "")));
    try {
      let end: string | undefined;
      do {
        const path = address(PathMessages, [this.topic], { ...this.query, limit: pageRows, cursor: this.cursor });
        const { before } = this;
        for await (const update of lines<MessagesUpdate>("GET", path, { signal })) {
          batch(() => this.take(update, before));
          end = update.end;
        }
      } while (this.live && end === EndBudget);
      this.state.value = end ?? EndDone;
    } catch (error) {
      if (!signal.aborted) batch(() => ((this.state.value = "error"), (this.error.value = reason(error))));
    }
  }

  /** stop closes the connection, which stops the search in the broker. */
  stop() {
    this.running?.abort();
    if (this.state.value === "running") this.state.value = "stopped";
  }

  private take({ messages, progress, notes, where, command, cursor }: MessagesUpdate, before: Search["before"]) {
    this.found += messages.length;
    this.skipped = before.skipped + progress.skipped;
    this.missing = before.missing + (where?.missing ?? 0);
    this.decoded ||= messages.some(({ key, value }) => [key, value].some((it) => it.schema_id ?? it.schema_guid));
    const [bytes, offsets] = [before.bytes + progress.bytes, before.offsets + progress.offsets];
    if (cursor !== undefined || messages.length > 0) {
      this.cursor = cursor;
      this.before = { missing: this.missing, skipped: this.skipped, bytes, offsets };
    }
    const [total_bytes, total_offsets] = [before.bytes + progress.total_bytes, before.offsets + progress.total_offsets];
    this.progress.value = { ...progress, bytes, offsets, total_bytes, total_offsets };
    if (where) this.problems.value = where.problems;
    this.command.value ||= command ?? "";
    if (notes) this.notes.value = [...new Set([...this.notes.value, ...notes])].slice(-10);
    if (messages.length === 0) return;
    this.rows.value = this.live
      ? [...messages.toReversed(), ...this.rows.value].slice(0, keptRows.live)
      : [...this.rows.value, ...messages].slice(-keptRows.other);
  }
}
