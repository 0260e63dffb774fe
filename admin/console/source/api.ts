// Calls of the JSON API.
import { signal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";
import { type Action, HeaderConsole, PathSession, type Session } from "./view";

/** session describes the current user. It is undefined until the broker has responded. */
export const session = signal<Session>();

/** mayChange allows an action unless the listener is read-only. Use it where permissions are not known in advance. */
export const mayChange = (): Action => ({ allowed: !session.value?.read_only, why: session.value?.read_only });

/** revision counts the changes made on this page. Each increment reloads the displayed data. */
export const revision = signal(0);

/** refreshMs is the polling interval for live data. */
export const refreshMs = 5000;

/** typingMs is the debounce delay after a query changes. */
const typingMs = 120;

type Options = { body?: unknown; signal?: AbortSignal };

const unreachable = "The broker is not responding. Check that it is running and reachable from this machine.";

export const lost = "The connection to the broker was lost.";

/** link makes an API path relative to the page, which a proxy may serve under a path prefix. */
export const link = (path: string) => `.${path}`;

export const reason = (error: unknown) => (error instanceof Error ? error.message : String(error));

export async function send(method: string, path: string, { body, signal }: Options): Promise<Response> {
  const headers = { [HeaderConsole]: "1", ...(body === undefined ? {} : { "Content-Type": "application/json" }) };
  const answer = await fetch(link(path), {
    method,
    headers,
    signal,
    body: JSON.stringify(body),
    cache: "no-store",
  }).catch(() => Promise.reject(signal?.aborted ? signal.reason : new Error(unreachable)));
  if (answer.ok) return answer;
  if (answer.status === 401 && path !== PathSession) await askWhoCalls();
  const said = await answer.json().catch(() => undefined);
  const text = said?.error ?? `Unexpected response ${answer.status} ${answer.statusText}, possibly from a proxy.`;
  throw new Error(text, { cause: answer.status });
}

export async function call<T>(method: string, path: string, options: Options = {}): Promise<T> {
  return (await send(method, path, options)).json();
}

export async function askWhoCalls() {
  session.value = await call<Session>("GET", PathSession);
}

/** lines streams a response with one JSON document per line, up to the document that marks the end. */
export async function* lines<T extends { end?: string; error?: string }>(
  method: string,
  path: string,
  options: Options,
): AsyncGenerator<T> {
  const reader = (await send(method, path, options)).body!.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "", ended = false; ;) {
    const { value } = await reader.read().catch(() => ({ value: undefined }));
    options.signal?.throwIfAborted();
    if (value === undefined && ended) return;
    if (value === undefined) throw new Error(lost);
    const complete = value.split("\n");
    complete[0] = rest + complete[0];
    rest = complete.pop()!;
    for (const line of complete.filter(Boolean)) {
      const document: T = JSON.parse(line);
      yield document;
      if (document.error) throw new Error(document.error);
      ended = Boolean(document.end);
    }
  }
}

/** Asked is a document, or why it could not be fetched. denied is true if the user lacks the permission. */
export type Asked<T> = { data?: T; error?: string; denied?: boolean };

/**
 * useDocument fetches a document, and polls every everyMs while the page is visible. It keeps the previous data if
 * only the query changes, or if a later request fails.
 */
export function useDocument<T>(path: string, everyMs = 0): Asked<T> {
  const [asked, setAsked] = useState<Asked<T> & { of?: string }>({});
  const of = path.split("?")[0];
  useEffect(() => {
    const left = new AbortController();
    let timer: number;
    const ask = async (first: boolean) => {
      try {
        if (first || !document.hidden) setAsked({ of, data: await call<T>("GET", path, { signal: left.signal }) });
      } catch (error) {
        if (left.signal.aborted) return;
        const denied = (error as Error).cause === 403;
        setAsked((before) => ({ of, data: first ? undefined : before.data, error: reason(error), denied }));
        if (denied) return; // each retry would add a line to the audit log
      }
      if (everyMs && !left.signal.aborted) timer = setTimeout(ask, everyMs, false);
    };
    if (asked.of === of) timer = setTimeout(ask, typingMs, true);
    else void ask(true);
    return () => (left.abort(), clearTimeout(timer));
  }, [path, everyMs, revision.value]);
  return asked.of === of ? asked : {};
}
