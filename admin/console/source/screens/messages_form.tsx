// The message search form. The URL holds the search, and the form only updates the URL.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { time } from "../format";
import { Check, Choice, Field, type Values } from "../parts/form";
import { Note } from "../parts/screen";
import { utc } from "../parts/text";
import type { Query } from "../route";
import type { Topic } from "../view";
import { examples, isRelative, parseWhen, typedForm } from "../when";

const starts = { newest: "Newest", oldest: "Oldest", offset: "Offset", time: "Time", live: "Live" };

const keyEncodings: (string | [string, string])[] = [
  ["", "text"],
  "hex",
  "base64",
  "short",
  "int",
  "long",
  "float",
  "double",
];

const switches = [
  ["exact", "true", "Exact key and header"],
  ["regex", "true", "Regular expressions"],
  ["ignore_case", "true", "Ignore case"],
  ["isolation", "read_uncommitted", "Aborted and open transactions"],
  ["markers", "true", "Transaction markers"],
] as const;

type Times = { time?: number; until?: number };

/** timesOf parses a search's range. An end date includes its whole day; an end without a date uses the start's. */
function timesOf({ time = "", until = "" }: Values, near?: number, inUTC = utc.peek()): Times {
  const setting = { now: Date.now(), utc: inUTC, near };
  const from = parseWhen(time, setting);
  return { time: from, until: parseWhen(until, { ...setting, near: from ?? near, day: from, end: true }) };
}

/** queryOf converts the search in the page's URL to the API's parameters. */
export function queryOf({ exact, histogram: _, ...search }: Values): Query {
  const { time = search.time, until = search.until } = timesOf(search);
  const start = search.start === "time" ? "oldest" : search.start;
  const times = { time: undefined, until: undefined, window_since: time, window_until: until };
  return { ...search, start, ...times, ...(exact && exactly(search)) };
}

/** exactly matches the whole key and header. The API's exact filters compare bytes, so ignoring case takes patterns. */
function exactly({ key, key_encoding, header, value, regex, ignore_case }: Values): Query {
  if (!ignore_case) return { key: undefined, header: undefined, exact_key: key, exact_header: header };
  const literally = (text: string) => text.replace(/[\\.+*?()|[\]{}^$]/g, "\\$&");
  const whole = (text: string) => `^${literally(text)}$`;
  return {
    regex: "true",
    ...(key_encoding ? { key: undefined, exact_key: key } : { key: key && whole(key) }), // only text has a case
    header: header?.replace(/=(.*)/s, (_, text) => `=${whole(text)}`),
    value: value && (regex ? value : literally(value)),
  };
}

/** withTimes reformats a search's absolute times. Relative times stay as typed. */
function withTimes(search: Values, times: Times, write: (ms: number) => string): Values {
  const written = (name: keyof Times) => {
    const at = times[name];
    return at === undefined || isRelative(search[name] ?? "") ? search[name] : write(at);
  };
  return { ...search, time: written("time"), until: written("until") };
}

function problemOf(search: Values, times: Times): string {
  const unread = (["time", "until"] as const).find((name) => search[name] && times[name] === undefined);
  if (unread) return `“${search[unread]}” is not a valid time. Examples: ${examples}.`;
  return times.time !== undefined && times.until !== undefined && times.until <= times.time
    ? "Until must be later than From."
    : "";
}

type Props = { topic: Topic; search: Values; onSearch: (search: Values) => void };

export function SearchForm({ topic, search, onSearch }: Props) {
  const near = topic.newest < 0 ? undefined : topic.newest;
  const typed = () => withTimes(search, timesOf(search), (at) => typedForm(at, utc.value));
  const [draft, setDraft] = useState(typed);
  const [problem, setProblem] = useState("");
  useLayoutEffect(() => (setDraft(typed()), setProblem("")), [JSON.stringify(search)]);
  // Another time zone keeps what has been typed, with the same instants.
  const zone = useRef(utc.value);
  useLayoutEffect(() => {
    const [from, to] = [zone.current, utc.value];
    if (from !== to) setDraft((d) => withTimes(d, timesOf(d, near, from), (at) => typedForm(at, to)));
    zone.current = to;
  }, [utc.value]);
  const start = draft.start ?? "newest";

  const submit = (from: Values) => {
    const until = from.start === start && start !== "live" ? from.until : undefined;
    const wanted = {
      ...from,
      offset: from.start === "offset" ? from.offset : undefined,
      time: from.start === "time" ? from.time : undefined,
      until,
      max_lateness: until ? from.max_lateness : undefined,
    };
    const times = timesOf(wanted, near);
    setProblem(problemOf(wanted, times));
    // The URL has UTC timestamps, so that it means the same in every time zone.
    if (!problemOf(wanted, times)) onSearch(withTimes(wanted, times, (at) => new Date(at).toISOString()));
  };
  const choose = (chosen: string) => {
    if (chosen === "offset" || chosen === "time") setDraft({ ...draft, start: chosen });
    else submit({ ...draft, start: chosen });
  };
  const bound = (name: string) => ({
    name,
    value: draft[name],
    onValue: (value: string) => setDraft((d) => ({ ...d, [name]: value })),
  });
  const times = timesOf(draft, near);
  const understood = (at: number | undefined, otherwise: string) =>
    at === undefined ? otherwise : time(at, utc.value, "minute");
  const contains = draft.regex ? "matches…" : "contains…";
  return (
    <form
      class="card search"
      role="search"
      aria-label="Messages"
      onSubmit={(event) => (event.preventDefault(), submit(draft))}
    >
      <div class="row">
        <div class="field start-field">
          <span aria-hidden="true">Start</span>
          <Choice label="Start" options={starts} value={start} onValue={choose} />
        </div>
        {start === "offset" && <Field label="From offset" {...bound("offset")} digits required />}
        {start === "time" && <Field label="From" {...bound("time")} required hint={understood(times.time, examples)} />}
        {(start === "time" || search.until) && (
          <Field
            label="Until"
            {...bound("until")}
            placeholder="the end"
            hint={understood(times.until, "A date includes the whole day.")}
          />
        )}
        {search.until && (
          <Field
            label="Maximum lateness"
            {...bound("max_lateness")}
            placeholder="any"
            hint="1h ends a search sooner."
          />
        )}
        <Field label="Where" {...bound("where")} placeholder={'status == "failed" && amount > 100'} />
        <Field label="Columns" {...bound("fields")} placeholder="status, customer.name" />
      </div>
      <div class="row">
        <Field label="Key" {...bound("key")} placeholder={draft.exact ? "equals…" : contains} search />
        <Field label="Key encoding" {...bound("key_encoding")} options={keyEncodings} />
        <Field label="Value" {...bound("value")} placeholder={contains} />
        <Field label="Header" {...bound("header")} placeholder="name or name=text" />
        {(topic.partitions.length > 1 || search.partition) && (
          <Field label="Partition" {...bound("partition")} placeholder="all" digits />
        )}
        <button class="primary">Search</button>
      </div>
      <div class="switches">
        {switches.map(([name, on, label]) => (
          <Check
            label={label}
            checked={draft[name] === on}
            onChecked={(checked) => setDraft({ ...draft, [name]: checked ? on : undefined })}
          />
        ))}
        {start !== "live" && (
          <Check
            label="Histogram"
            checked={Boolean(draft.histogram)}
            onChecked={(checked) => submit({ ...draft, histogram: checked ? "true" : undefined })}
          />
        )}
      </div>
      {problem && <Note tone="bad">{problem}</Note>}
    </form>
  );
}
