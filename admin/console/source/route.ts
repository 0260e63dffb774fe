// The address. All of it stands after the #, which a browser does not send: the broker has one page to serve, and no
// proxy logs what somebody's bookmark searches for.
import { signal } from "@preact/signals";

export type Query = Record<string, string | number | undefined>;

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

function read(): { path: string[]; query: Record<string, string> } {
  const [path = "", ...query] = location.hash.slice(1).split("?");
  return {
    path: path.split("/").filter(Boolean).map(decoded),
    query: Object.fromEntries(new URLSearchParams(query.join("?"))),
  };
}

export const route = signal(read());
addEventListener("hashchange", () => (route.value = read()));

/** address joins a beginning, names and what is not empty of a query. */
export function address(beginning: string, names: (string | number)[] = [], query: Query = {}): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== "");
  const text = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return [beginning, ...names.map(encodeURIComponent)].join("/") + (text && `?${text}`);
}

export const href = (path: string[], query?: Query) => address("#", path.length ? path : [""], query);

/** here is the present address with some of its query changed. */
export const here = (change: Query) => href(route.value.path, { ...route.value.query, ...change });

export function go(to: string, how: "pushState" | "replaceState" = "pushState") {
  history[to === location.hash ? "replaceState" : how](null, "", to);
  route.value = read();
}
