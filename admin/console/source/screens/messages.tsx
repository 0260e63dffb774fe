import { signal } from "@preact/signals";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { mayChange, session } from "../api";
import { count, size } from "../format";
import { opens } from "../parts/dialog";
import type { Values } from "../parts/form";
import { Act, Copy, Note } from "../parts/screen";
import { Meter, Prose, Time } from "../parts/text";
import { go, href, route } from "../route";
import * as view from "../view";
import { MessageDialog } from "./message";
import { useDownloads } from "./messages_download";
import { queryOf, SearchForm } from "./messages_form";
import { Histogram } from "./messages_histogram";
import { Replay } from "./messages_replay";
import { Rows } from "./messages_rows";
import { Search, searchNames } from "./messages_search";
import { produced } from "./messages_write";

/** announceMs is the minimum time between screen reader announcements. */
const announceMs = 5000;

const latest = signal<{ user?: string; topic: string; search: Values }>();

/** latestSearch is the search to return to from the other tabs of a topic. */
export function latestSearch(topic: string): Values | undefined {
  const { value } = latest;
  return value?.topic === topic && value.user === session.value?.principal ? value.search : undefined;
}

export function Messages({ topic }: { topic: view.Topic }) {
  const { name, partitions } = topic.summary;
  const { query } = route.value;
  const wanted: Values = Object.fromEntries(searchNames.map((part) => [part, query[part]]));
  const [round, setRound] = useState(0);
  const search = useMemo(() => new Search(name, queryOf(wanted)), [JSON.stringify(wanted), round, produced.value]);
  useLayoutEffect(() => {
    latest.value = { user: session.value?.principal, topic: name, search: wanted };
    const onKey = (event: KeyboardEvent) =>
      event.key === "Escape" && !document.querySelector("dialog") && search.stop();
    addEventListener("keydown", onKey);
    void search.run();
    return () => (search.stop(), removeEventListener("keydown", onKey));
  }, [search]);
  const onSearch = (next: Values) => (go(href(["topics", name], next)), setRound((n) => n + 1));
  return (
    <>
      <SearchForm topic={topic} search={wanted} onSearch={onSearch} />
      {wanted.histogram && !search.live && <Histogram search={search} />}
      <Progress search={search} />
      {search.error.value && <Failure text={search.error.value} />}
      {search.problems.value.map((problem) => (
        <Note tone="warning">
          <Prose text={problem} />
        </Note>
      ))}
      {search.notes.value.map((note) => (
        <Note>
          <Prose text={note} />
        </Note>
      ))}
      <Rows search={search} several={partitions > 1} />
      <Foot search={search} />
      {query.open && <MessageDialog key={query.open} topic={name} place={query.open} />}
    </>
  );
}

/** Failure shows an error. That of an expression continues with the expression, and a line that points into it. */
function Failure({ text }: { text: string }) {
  const [cause = "", ...place] = text.split("\n");
  const excerpt = useRef<HTMLPreElement>(null);
  useLayoutEffect(() => {
    const pre = excerpt.current;
    const caret = place.at(-1)?.length ?? 0;
    pre?.scrollTo((pre.scrollWidth * caret) / Math.max(...place.map((line) => line.length)) - pre.clientWidth / 2, 0);
  }, [text]);
  return (
    <Note tone="bad">
      <Prose text={cause} />
      {place.length > 0 && (
        <pre ref={excerpt} class="place" tabIndex={0}>
          {place.join("\n")}
        </pre>
      )}
    </Note>
  );
}

const states: Record<string, string> = {
  stopped: "Stopped",
  [view.EndDone]: "Done",
  [view.EndLimit]: "More available",
  [view.EndBudget]: "Paused at the scan limit",
  [view.EndError]: "Failed",
};

function Progress({ search }: { search: Search }) {
  const [state, progress] = [search.state.value, search.progress.value];
  const running = state === "running";
  const words = `${states[state] ?? (search.live ? "Live" : "Searching")}: ${count(search.found)} found`;
  const of =
    progress && progress.total_bytes > progress.bytes && !search.live ? ` of about ${size(progress.total_bytes)}` : "";
  return (
    <div class="progress" data-state={state}>
      <strong>{words}</strong>
      {progress && (
        <span class="soft">
          read {size(progress.bytes)}
          {of}
          {running && `, ${size(progress.bytes_per_second)}/s`}
          {progress.at >= 0 && state !== view.EndDone && (
            <>
              , at <Time at={progress.at} precision="minute" />
            </>
          )}
          {search.missing > 0 && `; ${count(search.missing)} without a field of the expression`}
          {search.skipped > 0 && `; ${count(search.skipped)} more arrived too fast to show`}
        </span>
      )}
      {running && progress && !search.live && <Meter part={progress.offsets} whole={progress.total_offsets} />}
      {(running || (state !== view.EndLimit && search.hasMore)) && (
        <button
          class="small"
          aria-keyshortcuts={running ? "Escape" : undefined}
          onClick={() => (running ? search.stop() : search.run())}
        >
          {running ? "Stop" : "Continue"}
        </button>
      )}
      <Announcer words={words} />
    </div>
  );
}

function Announcer({ words }: { words: string }) {
  const [said, setSaid] = useState("");
  const saidAt = useRef(-announceMs);
  useEffect(() => {
    const say = () => ((saidAt.current = performance.now()), setSaid(words));
    // Wait briefly, so that a quick search announces only its result.
    const timer = setTimeout(say, Math.max(200, saidAt.current + announceMs - performance.now()));
    return () => clearTimeout(timer);
  }, [words]);
  return (
    <span class="unseen" role="status">
      {said}
    </span>
  );
}

function Foot({ search }: { search: Search }) {
  const { topic, query, live, found } = search;
  const state = search.state.value;
  const shown = search.rows.value.length;
  const downloads = useDownloads(search);
  return (
    <>
      <div class="toolbar foot">
        {!live && found > 0 && search.hasMore && (
          <button aria-disabled={state === "running"} onClick={() => state === "running" || search.run()}>
            More
          </button>
        )}
        {found > shown && <span class="soft">The last {count(shown)} are shown.</span>}
        <div class="buttons">
          {search.command.value && <Copy text={search.command.value}>Copy as command</Copy>}
          {!live && found > 0 && (
            <>
              {downloads.buttons}
              <Act
                may={mayChange()}
                kind="small"
                onClick={opens(<Replay topic={topic} query={{ ...query, fields: undefined }} />)}
              >
                Replay
              </Act>
            </>
          )}
        </div>
      </div>
      {downloads.report}
    </>
  );
}
