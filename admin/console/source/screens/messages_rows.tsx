// The table of a search's results.
import { Component } from "preact";
import { counted } from "../format";
import { Empty } from "../parts/screen";
import { Badge, Time } from "../parts/text";
import { go, here, href } from "../route";
import * as view from "../view";
import { Preview } from "./message";
import type { Search } from "./messages_search";

export function Rows({ search, several }: { search: Search; several: boolean }) {
  const rows = search.rows.value;
  if (rows.length === 0) return <Nothing search={search} />;
  return (
    <div class={search.fields.length > 0 ? "table messages chosen" : "table messages"}>
      <table aria-label="Messages">
        <thead>
          <tr>
            <th scope="col" class="when">
              Time
            </th>
            {several && (
              <th scope="col" class="number partition">
                Partition
              </th>
            )}
            <th scope="col" class="number offset">
              Offset
            </th>
            <th scope="col" class="key">
              Key
            </th>
            {(search.fields.length > 0 ? search.fields : ["Value"]).map((head) => (
              <th scope="col">{head}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((message) => (
            <Row
              key={placeOf(message)}
              message={message}
              several={several}
              fields={search.fields}
              plain={search.skipped > 0}
            />
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Nothing({ search }: { search: Search }) {
  const state = search.state.value;
  const { start, where, key, exact_key, value, header, exact_header, partition, window_since, window_until } =
    search.query;
  if (state === "running") return <Empty>{search.live ? "Waiting for new messages." : "Reading…"}</Empty>;
  if (search.error.value && search.progress.value === undefined) return null;
  if (search.problems.value.length > 0) return <Empty>The expression does not fit the messages. See above.</Empty>;
  if (state !== view.EndDone) return <Empty>No matches so far.</Empty>;
  const filtered = where || key || exact_key || value || header || exact_header || partition;
  if (filtered || (window_since ?? window_until) !== undefined || start === "offset") {
    return (
      <Empty>
        No messages match. Widen the search, or <a href={href(["topics", search.topic])}>see the newest</a>.
      </Empty>
    );
  }
  return (
    <Empty>
      This topic has no messages. Produce one here, or with <code>echo hello | firn produce {search.topic}</code>
    </Empty>
  );
}

const placeOf = (message: view.Message) => `${message.partition}:${message.offset}`;

/** Row avoids re-rendering, as a live search adds rows four times a second. plain skips highlighting if it lags. */
class Row extends Component<{ message: view.Message; several: boolean; fields: string[]; plain: boolean }> {
  shouldComponentUpdate(next: this["props"]) {
    return next.message !== this.props.message || next.several !== this.props.several;
  }

  render({ message, several, fields, plain }: this["props"]) {
    const open = () => go(here({ open: placeOf(message) }));
    const onClick = (event: MouseEvent) =>
      (event.target as Element).closest("button") || getSelection()?.toString() || open();
    return (
      <>
        {message.gap > 0 && (
          <tr class="gap">
            <td colSpan={(several ? 4 : 3) + (fields.length || 1)}>
              {counted(message.gap, "offset")} without a record{several && ` in partition ${message.partition}`}:
              removed by compaction
            </td>
          </tr>
        )}
        <tr onClick={onClick}>
          <td class="when">
            <Time at={message.timestamp} />
          </td>
          {several && <td class="number partition">{message.partition}</td>}
          <td class="number offset">
            <button
              class="link"
              aria-label={`Open offset ${message.offset} of partition ${message.partition}`}
              onClick={open}
            >
              {message.offset}
            </button>
          </td>
          <td class="key">{!message.marker && <Preview content={message.key} />}</td>
          {fields.map((path, i) => (
            <td class="value" data-field={path}>
              <FieldValue content={message.fields?.[i]} plain={plain} />
            </td>
          ))}
          {fields.length === 0 && (
            <td class="value">
              {message.header_count > 0 && <Badge>{counted(message.header_count, "header")}</Badge>}
              {message.marker ? (
                <Badge>{message.marker} marker</Badge>
              ) : (
                <Preview content={message.value} plain={plain} />
              )}
            </td>
          )}
        </tr>
      </>
    );
  }
}

function FieldValue({ content, plain }: { content?: view.Content; plain: boolean }) {
  if (!content || content.format === view.FormatMissing) return <em class="absent">missing</em>;
  return <Preview content={content} plain={plain} />;
}
