// The differences between two lists of lines.

/** Line was added (+), removed (-) or kept ( ), or stands for kept lines that are not shown (…). */
export type Line = { mark: "+" | "-" | " " | "…"; text: string };

/** maxEdits bounds time and memory. Beyond it, all old lines count as removed and all new ones as added. */
const maxEdits = 1000;

/** context is the number of kept lines that are shown around a change. */
const context = 5;

/** Path has reached line x of the old list. It is an edit after another path, followed by some kept lines. */
type Path = { x: number; kept: Line[]; edit?: Line; previous?: Path };

/** difference finds the fewest additions and removals, by Myers's algorithm. JSON's trailing commas do not count. */
export function difference(before: string[], after: string[]): Line[] {
  const [a, b] = [before, after].map((all) => all.map((text) => text.replace(/,$/, ""))) as [string[], string[]];
  const furthest = new Map<number, Path>(); // by diagonal, x - y
  for (let edits = 0; edits <= maxEdits; edits++)
    for (let k = -edits; k <= edits; k += 2) {
      const [left, up] = [furthest.get(k - 1), furthest.get(k + 1)];
      let path: Path = { x: 0, kept: [] };
      if (up && (!left || left.x < up.x))
        path = { x: up.x, kept: [], previous: up, edit: { mark: "+", text: after[up.x - k - 1]! } };
      else if (left) path = { x: left.x + 1, kept: [], previous: left, edit: { mark: "-", text: before[left.x]! } };
      for (; path.x < a.length && a[path.x] === b[path.x - k]; path.x++)
        path.kept.push({ mark: " ", text: after[path.x - k]! });
      if (path.x === a.length && path.x - k === b.length) return linesOf(path);
      furthest.set(k, path);
    }
  return [...before.map((text): Line => ({ mark: "-", text })), ...after.map((text): Line => ({ mark: "+", text }))];
}

function linesOf(end: Path): Line[] {
  const parts: Line[][] = [];
  for (let path: Path | undefined = end; path; path = path.previous)
    parts.push(path.kept, path.edit ? [path.edit] : []);
  return parts.reverse().flat();
}

/** folded replaces each run of lines that are far from any change with one line. */
export function folded(lines: Line[]): Line[] {
  const shown: Line[] = [];
  lines.forEach((line, i) => {
    if (lines.slice(Math.max(0, i - context), i + context + 1).some(({ mark }) => mark !== " ")) shown.push(line);
    else if (shown.at(-1)?.mark !== "…") shown.push({ mark: "…", text: "" });
  });
  return shown;
}
