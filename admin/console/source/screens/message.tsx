// One message. Keys and values are only ever text nodes.
import type { ComponentChild } from "preact";
import { useState } from "preact/hooks";
import { reason, send, useDocument } from "../api";
import { count, hexDump, size, tokens, visible } from "../format";
import { Dialog } from "../parts/dialog";
import { Choice } from "../parts/form";
import { Copy, Facts, Loaded, Note } from "../parts/screen";
import { Table } from "../parts/table";
import { Badge, Prose, Time } from "../parts/text";
import { address, go, here, href, route } from "../route";
import * as view from "../view";
import { save } from "./messages_download";

/** Character limits: rowChars in a table row, and firstChars for highlighting and for a dialog until expanded. */
const rowChars = 300;
const firstChars = 64 << 10;

const isJSON = ({ format }: view.Content) => ![view.FormatText, view.FormatHex, view.FormatNull].includes(format);

/** Coloured highlights JSON with few DOM nodes, because a live search renders hundreds of rows a second. */
function Coloured({ json }: { json: string }) {
  const parts: ComponentChild[] = [];
  let between = "";
  for (const { kind, text } of tokens(json)) {
    if (kind === "name" || kind === "mark") between += text;
    else {
      parts.push(between, <span class={`json-${kind}`}>{text}</span>);
      between = "";
    }
  }
  return (
    <span class="soft">
      {parts}
      {between}
    </span>
  );
}

/** absent renders a marker for null or empty content, styled differently from the texts "null" and "empty". */
function absent({ format, bytes }: view.Content) {
  return format === view.FormatNull ? <em class="absent">null</em> : bytes === 0 && <em class="absent">empty</em>;
}

/** Preview is the beginning of a key or a value, in one line. */
export function Preview({ content, plain }: { content: view.Content; plain?: boolean }) {
  const text = visible(content.text.slice(0, rowChars));
  return (
    absent(content) || (
      <>
        {content.cut && <Badge>{size(content.bytes)}</Badge>}
        {content.format !== view.FormatText && content.format !== view.FormatJSON && <Badge>{content.format}</Badge>}
        <bdi class="data">
          {isJSON(content) && !plain ? (
            <Coloured json={text} />
          ) : content.format === view.FormatHex ? (
            text.replace(/../g, "$& ")
          ) : (
            text
          )}
        </bdi>
      </>
    )
  );
}

const formats = { auto: "Auto", json: "JSON", text: "Text", hex: "Hex" };

/** MessageDialog shows the message at a place, PARTITION:OFFSET. */
export function MessageDialog({ topic, place }: { topic: string; place: string }) {
  const [format, setFormat] = useState("auto");
  const [partition = "", offset = ""] = place.split(":");
  const path = address(view.PathMessages, [topic, partition, offset]);
  const { isolation } = route.value.query;
  const asked = useDocument<view.Message>(address(path, [], { format, isolation }));
  const download = async (field: string) => {
    const answer = await send("GET", address(path, [field], { isolation }), {});
    save(await answer.blob(), `${topic}-${partition}-${offset}.${field}`);
  };
  return (
    <Dialog
      title={`Offset ${offset} of partition ${partition}`}
      wide
      onClose={() => go(here({ open: undefined }), "replaceState")}
    >
      <Loaded asked={asked}>
        {(message) => (
          <>
            <Facts
              plain
              facts={{
                [message.timestamp_type === "LogAppendTime" ? "Appended" : "Created"]: <Time at={message.timestamp} />,
                Compression: message.compression,
                Producer:
                  Number(message.producer_id) < 0
                    ? undefined
                    : `${message.producer_id}${message.transactional ? ", in a transaction" : ""}`,
              }}
            />
            {message.marker && (
              <Note>This is a control record: the {message.marker} marker that ends a transaction.</Note>
            )}
            <div class="toolbar">
              <Choice label="Show as" options={formats} value={format} onValue={setFormat} />
              <div class="buttons">
                <Neighbours topic={topic} message={message} />
              </div>
            </div>
            <Whole name="Key" content={message.key} download={download} />
            <Whole name="Value" content={message.value} download={download} />
            {message.header_count > 0 && <Headers message={message} />}
          </>
        )}
      </Loaded>
    </Dialog>
  );
}

function Neighbours({ topic, message }: { topic: string; message: view.Message }) {
  const { key, partition, offset } = message;
  const { start, time, until } = route.value.query;
  const exactly = {
    [view.FormatText]: { key: key.text, exact: "true" },
    [view.FormatHex]: { key: key.text, exact: "true", key_encoding: "hex" },
  }[key.format];
  return (
    <>
      {exactly && key.bytes > 0 && key.bytes <= rowChars && (
        <a
          class="button small"
          href={href(["topics", topic], { ...(start === "time" && { start, time, until }), ...exactly })}
        >
          Find this key
        </a>
      )}
      <a class="button small" href={href(["topics", topic], { start: "offset", offset, partition })}>
        Read from here
      </a>
    </>
  );
}

type WholeProps = { name: string; content: view.Content; download: (field: string) => Promise<void> };

function Whole({ name, content, download }: WholeProps) {
  const [failure, setFailure] = useState("");
  const [all, setAll] = useState(false);
  const text = all ? content.text : content.text.slice(0, firstChars);
  const hex = content.format === view.FormatHex;
  const noun = name.toLowerCase();
  return (
    <section>
      <div class="heading">
        <h3>{name}</h3>
        {absent(content) || (
          <>
            <small>
              {content.format}
              {content.schema_id || content.schema_guid
                ? `, schema ${content.schema_id ?? content.schema_guid}`
                : ""}, {size(content.bytes)}
            </small>
            <div class="buttons">
              {!content.cut && <Copy text={content.text}>Copy {noun}</Copy>}
              <button
                class="small"
                onClick={() => (setFailure(""), download(noun).catch((e) => setFailure(reason(e))))}
              >
                Download {noun}
              </button>
            </div>
          </>
        )}
      </div>
      {failure && (
        <Note tone="bad">
          The download failed. <Prose text={failure} />
        </Note>
      )}
      {content.note && (
        <Note tone="warning">
          <Prose text={content.note} />
        </Note>
      )}
      {content.bytes > 0 && (
        <pre class={hex ? "data hex" : "data"} role="group" aria-label={name} tabIndex={0}>
          {hex ? (
            hexDump(text)
          ) : isJSON(content) && text.length < firstChars ? (
            <Coloured json={visible(text)} />
          ) : (
            visible(text)
          )}
        </pre>
      )}
      {(text.length < content.text.length || content.cut) && (
        <p class="soft">
          Only the beginning is shown. {content.cut && `The download has all ${size(content.bytes)}. `}
          {text.length < content.text.length && (
            <button class="link" onClick={() => setAll(true)}>
              Show more
            </button>
          )}
        </p>
      )}
    </section>
  );
}

function Headers({ message: { headers, header_count } }: { message: view.Message }) {
  const cell = (content: view.Content) =>
    absent(content) || (
      <>
        {content.format === view.FormatHex && <Badge>hex</Badge>}{" "}
        <bdi class="data">{visible(content.text.slice(0, firstChars))}</bdi>
      </>
    );
  return (
    <section>
      <div class="heading">
        <h3>Headers</h3>
        {header_count > headers.length && (
          <small>
            the first {count(headers.length)} of {count(header_count)}
          </small>
        )}
      </div>
      <Table
        label="Headers"
        rows={headers}
        columns={[
          { head: "Name", cell: ({ key }) => cell(key) },
          { head: "Value", kind: "prose", cell: ({ value }) => cell(value) },
        ]}
      />
    </section>
  );
}
