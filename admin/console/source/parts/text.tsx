// Inline text components.
import { effect, signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { count, isTime, type Precision, time, visible } from "../format";
import { href } from "../route";

/** utc selects UTC or local time for display and input. The choice is saved in localStorage if possible. */
export const utc = signal(false);
try {
  utc.value = localStorage.getItem("firn.zone") === "utc";
  effect(() => localStorage.setItem("firn.zone", utc.value ? "utc" : "local"));
} catch {
  // Without localStorage, the choice lasts until the page is reloaded.
}

export function Time({ at, precision }: { at: number; precision?: Precision }) {
  const text = time(at, utc.value, precision);
  return isTime(at) ? <time dateTime={new Date(at).toISOString()}>{text}</time> : <>{text}</>;
}

export type Tone = "good" | "warning" | "bad" | "plain";

export function Badge({ tone = "plain", children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`badge ${tone}`}>{children}</span>;
}

/** Prose renders a broker message as a sentence, with text in backticks as code. */
export function Prose({ text }: { text: string }) {
  const sentence = text.replace(/^[a-z](?=[a-z]* )/, (first) => first.toUpperCase()).replace(/[\w`)"]$/, "$&.");
  return (
    <>
      {visible(sentence)
        .split("`")
        .map((part, i) => (i % 2 ? <code>{part}</code> : part))}
    </>
  );
}

/** Name shows a name that a user has chosen, and links it if there is a screen `within`. A long one wraps. */
export function Name({ name, within }: { name: string; within?: string }) {
  const kind = name.length > 32 ? "long-name" : undefined;
  return within ? (
    <a class={kind} href={href([within, name])}>
      {visible(name)}
    </a>
  ) : (
    <span class={kind}>{visible(name)}</span>
  );
}

export const TopicLink = ({ name }: { name: string }) => <Name name={name} within="topics" />;

export const GroupLink = ({ name }: { name: string }) => <Name name={name} within="groups" />;

/** Estimate shows an offset count as an upper bound on records, because compaction and transactions leave gaps. */
export const Estimate = ({ offsets }: { offsets: string }) => (
  <>
    {Number(offsets) > 0 && "≤ "}
    {count(offsets)}
  </>
);

export function Meter({ part, whole }: { part: number; whole: number }) {
  const share = whole > 0 ? Math.min(1, Math.max(0, part / whole)) : 0;
  return (
    <span class="meter" aria-hidden="true">
      <span style={{ width: `${100 * share}%` }} />
    </span>
  );
}
