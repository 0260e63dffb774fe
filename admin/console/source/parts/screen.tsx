// The building blocks of screens.
import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useId } from "preact/hooks";
import { type Asked, revision } from "../api";
import { href, type Query } from "../route";
import type { Action } from "../view";
import { Prose, type Tone } from "./text";

type Children = { children?: ComponentChildren };

/** titles has the titles of the main screens, by URL segment. */
export const titles = {
  overview: "Overview",
  topics: "Topics",
  groups: "Groups",
  schemas: "Schemas",
  history: "Tiered storage",
  restore: "Restore",
  links: "Links",
  access: "Access",
};

type ScreenProps = Children & { title: string; within?: keyof typeof titles; actions?: ComponentChildren };

/** Screen is a page with a heading. within names the parent screen to link back to. */
export function Screen({ title, within, actions, children }: ScreenProps) {
  useEffect(() => void (document.title = `${title} · firn`), [title]);
  return (
    <>
      <div class="heading">
        {within && (
          <a class="within" href={href([within])}>
            {titles[within]}
          </a>
        )}
        <h1>{title}</h1>
        <div class="buttons">{actions}</div>
      </div>
      {children}
    </>
  );
}

export function Section({ title, actions, children }: Children & { title: string; actions?: ComponentChildren }) {
  return (
    <section>
      <div class="heading">
        <h2>{title}</h2>
        <div class="buttons">{actions}</div>
      </div>
      {children}
    </section>
  );
}

type TabsProps = { path: string[]; names: string[]; chosen: string; query?: Query };

/** Tabs are links below a path. The first is the path itself, with the query. */
export function Tabs({ path, names, chosen, query }: TabsProps) {
  return (
    <nav class="tabs" aria-label="Tabs">
      {names.map((name, i) => (
        <a
          href={i ? href([...path, name.toLowerCase()]) : href(path, query)}
          aria-current={name === chosen ? "page" : undefined}
        >
          {name}
        </a>
      ))}
    </nav>
  );
}

/** tabOf returns the tab for a URL segment, or the first tab if none matches. */
export const tabOf = <T extends string>(names: T[], part?: string) =>
  names.find((name) => name.toLowerCase() === part) ?? names[0]!;

export function Note({ tone = "plain", children }: Children & { tone?: Tone }) {
  return (
    <div class={`note ${tone}`} role={tone === "bad" ? "alert" : undefined}>
      <div>{children}</div>
    </div>
  );
}

export const Empty = ({ children }: Children) => <div class="empty">{children}</div>;

/** orUnknown replaces the statement that there is nothing, unless all brokers have responded. */
export const orUnknown = (silent: number[], nothing: ComponentChildren) =>
  silent.length > 0 ? "Unknown, because some brokers did not respond." : nothing;

/** Unloaded says why a section that is usually absent could not be loaded, unless the user may not see it. */
export function Unloaded({ title, asked: { error, denied } }: { title: string; asked: Asked<unknown> }) {
  return error && !denied ? (
    <Note tone="warning">
      {title} are unknown. <Prose text={error} />
    </Note>
  ) : null;
}

/** Loaded renders a document once it has loaded, with any error and the brokers that did not respond. */
export function Loaded<T extends object>({
  asked,
  children,
}: {
  asked: Asked<T>;
  children: (data: T) => ComponentChildren;
}) {
  const { data, error } = asked;
  const silent = (data as { silent?: number[] } | undefined)?.silent ?? [];
  return (
    <>
      {error && (
        <Note tone="bad">
          <Prose text={error} /> {data && <span class="outdated">The data below may be out of date. </span>}
          <button class="link" onClick={() => revision.value++}>
            Try again
          </button>
        </Note>
      )}
      {silent.length > 0 && (
        <Note tone="warning">
          No response from broker {silent.join(", ")}, so this data is incomplete. See the <a href="#/">overview</a>.
        </Note>
      )}
      {data
        ? children(data)
        : !error && (
            <p class="loading" role="status">
              Loading…
            </p>
          )}
    </>
  );
}

export function Facts({ facts, plain }: { facts: Record<string, ComponentChildren>; plain?: boolean }) {
  return (
    <dl class={plain ? "facts" : "facts tiles"}>
      {Object.entries(facts).map(
        ([name, value]) =>
          value !== undefined && (
            <div>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

type ActProps = Children & { may?: Action; kind?: "primary" | "danger" | "small"; label?: string; onClick: () => void };

/** Act is a button that needs a permission. Without it, the button is disabled and explains why. */
export function Act({ may, kind, label, onClick, children }: ActProps) {
  const hint = useId();
  if (!may || may.allowed)
    return (
      <button class={kind} aria-label={label} onClick={onClick}>
        {children}
      </button>
    );
  return (
    <span class="refused">
      <button class={kind === "small" ? kind : ""} aria-label={label} aria-disabled="true" aria-describedby={hint}>
        {children}
      </button>
      <span class="why" role="tooltip" id={hint}>
        <Prose text={may.why ?? "You are not authorized to do this."} />
      </span>
    </span>
  );
}

/** told is the latest status message, shown at the bottom of the page. */
export const told = signal("");
let forget: number;

export function tell(sentence: string) {
  told.value = sentence;
  clearTimeout(forget);
  forget = setTimeout(() => (told.value = ""), 8000);
}

/** Copy copies text to the clipboard, with a fallback for plain HTTP, where the Clipboard API is unavailable. */
export function Copy({ text, children }: Children & { text: string }) {
  const copy = async (button: HTMLButtonElement) => {
    const copied = await (navigator.clipboard?.writeText(text) ?? Promise.reject()).then(
      () => true,
      () => {
        const field = Object.assign(document.createElement("textarea"), { value: text, className: "unseen" });
        button.after(field);
        field.select();
        const done = document.execCommand("copy");
        field.remove();
        button.focus();
        return done;
      },
    );
    button.dataset.said = copied ? "Copied" : "Not allowed by the browser";
    setTimeout(() => delete button.dataset.said, 2000);
  };
  return (
    <button type="button" class="small copy" onClick={(event) => copy(event.currentTarget)}>
      {children}
    </button>
  );
}

export function Command({ text }: { text: string }) {
  return (
    <div class="command">
      <code>{text}</code>
      <Copy text={text}>Copy command</Copy>
    </div>
  );
}
