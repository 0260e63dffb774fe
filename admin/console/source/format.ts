// Numbers, times and bytes as people read them, in the browser's locale. The API's −1 is unknown, and shows as a dash.

export const unknown = "–";

const whole = new Intl.NumberFormat();
const rough = new Intl.NumberFormat(undefined, { maximumSignificantDigits: 3 });

/** count formats an integer exactly. The API sends values that may not fit a number as strings. */
export function count(n: number | string): string {
  return Number(n) < 0 ? unknown : whole.format(typeof n === "string" ? BigInt(n) : Math.round(n));
}

/** counted is a count with its noun: "1 topic", "2 topics". */
export function counted(n: number | string, noun: string): string {
  return `${count(n)} ${noun}${Number(n) === 1 ? "" : "s"}`;
}

/** offset has no separators, so that it can be pasted into a command. */
export function offset(n: number | string): string {
  return Number(n) < 0 ? unknown : String(n);
}

export function rate(n: number): string {
  return n < 0 || n >= 1000 ? count(n) : rough.format(Math.round(n * 100) / 100);
}

export const perSecond = (n: number, format: (n: number) => string) => (n < 0 ? unknown : `${format(n)}/s`);

/** lagTime formats a lag in time, and marks a lower bound. */
export const lagTime = (lag: { lag_seconds: number; at_least: boolean }) =>
  `${lag.at_least ? "≥ " : ""}${duration(1000 * lag.lag_seconds)}`;

export function size(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
  let unit = 0;
  for (; bytes >= 1023.5 && unit < units.length - 1; unit++) bytes /= 1024;
  return bytes < 0 ? unknown : `${unit === 0 ? count(bytes) : rate(bytes)} ${units[unit]}`;
}

export function duration(ms: number): string {
  if (ms < 0) return unknown;
  if (ms > 0 && ms < 1000) return `${count(ms)} ms`;
  const steps = [
    ["s", 60],
    ["min", 60],
    ["h", 24],
    ["d", 365],
  ] as const;
  let n = ms / 1000;
  for (const [unit, next] of steps) {
    if (n < 2 * next && n !== next) return `${rate(Math.round(n * 10) / 10)} ${unit}`;
    n /= next;
  }
  return counted(Math.round(n), "year");
}

export function money(amount: number, currency: string): string {
  if (amount < 0) return unknown;
  const cents = (n: number) => n.toLocaleString(undefined, { minimumFractionDigits: 2, maximumFractionDigits: 2 });
  return `${amount > 0 && amount < 0.01 ? `< ${cents(0.01)}` : cents(amount)} ${currency}`.trim();
}

const date = { year: "numeric", month: "short", day: "numeric" } as const;
const clock = { hour: "2-digit", minute: "2-digit", hourCycle: "h23" } as const;
const precisions = {
  day: date,
  clock,
  minute: { ...date, ...clock, timeZoneName: "short" },
  exact: { ...date, ...clock, second: "2-digit", fractionalSecondDigits: 3, timeZoneName: "short" },
} as const;
export type Precision = keyof typeof precisions;

// Making a format takes a hundred times as long as using it.
const formats = new Map<string, Intl.DateTimeFormat>();

/** isTime reports whether a timestamp can be shown as a date. A producer may send any number. */
export function isTime(ms: number): boolean {
  return ms >= 0 && ms <= 8.64e15;
}

export function time(ms: number, utc: boolean, precision: Precision = "exact"): string {
  if (!isTime(ms)) return offset(ms);
  const format =
    formats.get(precision + utc) ??
    new Intl.DateTimeFormat(undefined, { ...precisions[precision], timeZone: utc ? "UTC" : undefined });
  formats.set(precision + utc, format);
  return format.format(ms);
}

/** visible makes control and bidirectional formatting characters visible. Tabs and line feeds are kept. */
export function visible(text: string): string {
  return text.replace(/[\0-\x08\x0b-\x1f\x7f\u202a-\u202e\u2066-\u2069]/g, (hidden) => {
    const code = hidden.charCodeAt(0);
    return code < 0x20 ? String.fromCharCode(0x2400 + code) : `\\u${code.toString(16).padStart(4, "0")}`;
  });
}

/** hexDump lays out hexadecimal digits in lines of 16 bytes, with their position and their ASCII. */
export function hexDump(digits: string): string {
  return (digits.match(/.{1,32}/g) ?? [])
    .map((line, number) => {
      const bytes = line.match(/../g) ?? [];
      const ascii = bytes.map((byte) => (byte >= "20" && byte < "7f" ? String.fromCharCode(parseInt(byte, 16)) : "."));
      return `${(number * 16).toString(16).padStart(6, "0")}  ${bytes.join(" ").padEnd(47)}  ${ascii.join("")}`;
    })
    .join("\n");
}

export type Token = { kind: "name" | "string" | "literal" | "mark"; text: string };

/** tokens splits possibly truncated JSON for highlighting. It does not parse it, so numbers keep all digits. */
export function tokens(json: string): Token[] {
  return [...json.matchAll(/("(?:[^"\\]|\\.)*"?)(\s*:)?|([\w.+-]+)|[^"\w.+-]+/gs)].map((found) => ({
    kind: found[2] ? "name" : found[1] ? "string" : found[3] ? "literal" : "mark",
    text: found[0],
  }));
}
