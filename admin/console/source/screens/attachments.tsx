// The clusters whose topics this one serves from their buckets.
import { call, refreshMs, useDocument } from "../api";
import { count, counted, size, unknown } from "../format";
import { FormDialog, opens } from "../parts/dialog";
import { Field, type Values } from "../parts/form";
import { Act, Loaded, Note, Section } from "../parts/screen";
import { Table } from "../parts/table";
import { Badge, Prose, Time } from "../parts/text";
import { address, href } from "../route";
import * as view from "../view";

export function Attachments() {
  const asked = useDocument<view.Attachments>(view.PathAttachments, refreshMs);
  const attach = asked.data && (
    <Act may={asked.data.change} kind="small" onClick={opens(<Attach />)}>
      Attach a bucket
    </Act>
  );
  return (
    <Section title="Attached clusters" actions={attach}>
      <Loaded asked={asked}>
        {(list) => (
          <>
            <AttachmentTable {...list} />
            {list.attachments.flatMap(problems).map((text) => (
              <Note tone="warning">
                <Prose text={text} />
              </Note>
            ))}
          </>
        )}
      </Loaded>
    </Section>
  );
}

const problems = ({ cluster, url, reason, skipped }: view.Attachment) => [
  ...(reason ? [`${cluster || url}: ${reason}`] : []),
  ...skipped.filter((s) => s.conflict).map((s) => `Topic ${s.topic} is not attached: ${s.reason}`),
];

function AttachmentTable({ attachments, change }: view.Attachments) {
  return (
    <Table
      label="Attachments"
      rows={attachments}
      empty="None. Attach the bucket of another cluster to serve its topics here, read-only."
      columns={[
        { head: "Cluster", cell: (a) => a.cluster || unknown },
        { head: "Object store", kind: "prose", cell: (a) => <code>{a.url}</code> },
        {
          head: "State",
          cell: (a) => <Badge tone={a.state === "following" ? "good" : "warning"}>{a.state.replace("_", " ")}</Badge>,
        },
        {
          head: "Checkpoint",
          cell: (a) => (a.checkpoint_at > 0 ? <Time at={a.checkpoint_at} precision="minute" /> : unknown),
        },
        { head: "Topics", kind: "number", cell: (a) => count(a.topics) },
        { head: "Size", kind: "number", cell: (a) => size(a.bytes) },
        {
          head: "Schemas",
          cell: (a) => (a.schemas ? <a href={href(["schemas"], { attached: a.cluster })}>Subjects</a> : unknown),
        },
        {
          head: "Actions",
          cell: (a) =>
            a.cluster && (
              <Act may={change} kind="small" onClick={opens(<Detach {...a} />)}>
                Detach
              </Act>
            ),
        },
      ]}
    />
  );
}

function Attach() {
  const act = async (body: Values) => {
    const { cluster, topics } = await call<view.Attachment>("POST", view.PathAttachments, { body });
    return { done: `Attached ${counted(topics, "topic")} of cluster ${cluster}.` };
  };
  return (
    <FormDialog title="Attach a bucket" submit="Attach" act={act}>
      <p>The nodes read the bucket with their own credentials, and never write to it.</p>
      <Field label="Object store URL" name="url" required />
      <Field label="Cluster id, if it has several" name="cluster" />
      <Field label="Topics (regular expression)" name="pattern" />
      <Field label="Prefix for topic names" name="prefix" />
    </FormDialog>
  );
}

function Detach({ cluster, topics }: view.Attachment) {
  const act = () => call<view.Done>("DELETE", address(view.PathAttachments, [cluster]));
  return (
    <FormDialog title={`Detach ${cluster}`} submit="Detach" danger act={act}>
      <p>
        Removes {counted(topics, "topic")}, including the offsets that groups have committed here. The source's bucket
        does not change.
      </p>
    </FormDialog>
  );
}
