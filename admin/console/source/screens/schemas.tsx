// The subjects of the cluster's schema registry, their versions, and the differences between two versions.
import { useMemo } from "preact/hooks";
import { refreshMs, useDocument } from "../api";
import { difference, folded } from "../difference";
import { visible } from "../format";
import { Check, Field } from "../parts/form";
import { Copy, Empty, Facts, Loaded, Screen, Section } from "../parts/screen";
import { type Column, listQuery, Search, Table } from "../parts/table";
import { Badge, TopicLink } from "../parts/text";
import { address, go, here, href, route } from "../route";
import * as view from "../view";

const typeNames: Record<string, string> = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" };

const typeAndStatus: Column<view.SchemaVersion>[] = [
  { head: "Type", cell: (v) => typeNames[v.type] ?? v.type },
  {
    head: "Status",
    cell: (v) => <Badge tone={v.deleted ? "warning" : "good"}>{v.deleted ? "Deleted" : "Active"}</Badge>,
  },
];

export function Schemas() {
  const { deleted, attached } = route.value.query;
  const asked = useDocument<view.Subjects>(
    address(view.PathSchemas, [], { ...listQuery(), deleted, attached }),
    refreshMs,
  );
  return (
    <Screen title={attached ? `Schemas of ${visible(attached)}` : "Schemas"}>
      <Search label="Find a subject">
        <Check
          label="Show deleted"
          checked={deleted === "true"}
          onChecked={(on) => go(here({ deleted: on ? "true" : undefined, page: undefined }), "replaceState")}
        />
      </Search>
      <Loaded asked={asked}>
        {(list) => (
          <Table
            label="Subjects"
            rows={list.subjects}
            page={list.page}
            empty={
              <>
                The cluster's registry has no subjects that you are authorized to view. On a cluster with{" "}
                <code>firn.registry.listener</code>, register one with <code>firn schema add TOPIC-value FILE</code>
              </>
            }
            columns={[
              {
                head: "Subject",
                sort: "name",
                cell: (v) => <a href={href(["schemas", v.subject], { attached })}>{visible(v.subject)}</a>,
              },
              ...typeAndStatus,
              { head: "Latest version", sort: "version", kind: "number", cell: (v) => v.version },
              { head: "Schema id", sort: "id", kind: "number", cell: (v) => v.id },
            ]}
          />
        )}
      </Loaded>
    </Screen>
  );
}

export function Subject({ name }: { name: string }) {
  const { version, compare, attached } = route.value.query;
  const asked = useDocument<view.Subject>(address(view.PathSchemas, [name], { version, compare, attached }));
  return (
    <Screen title={visible(name)} within="schemas">
      <Loaded asked={asked}>
        {({ topic, compatibility, mode, versions, schema, compared }) => (
          <>
            <Facts facts={{ Compatibility: compatibility, Mode: mode, Topic: topic && <TopicLink name={topic} /> }} />
            <div class="subject">
              <Versions versions={versions} shown={schema.version} />
              <div>
                {compared && <Changes from={compared} to={schema} versions={versions} />}
                <Text schema={schema} />
              </div>
            </div>
          </>
        )}
      </Loaded>
    </Screen>
  );
}

function Versions({ versions, shown }: { versions: view.SchemaVersion[]; shown: number }) {
  const link = ({ version }: view.SchemaVersion) => (
    <a href={here({ version, compare: undefined })} aria-current={version === shown}>
      Version {version}
    </a>
  );
  return (
    <Section title="Versions">
      <Table
        label="Versions"
        rows={versions}
        columns={[{ head: "Version", cell: link }, ...typeAndStatus, { head: "Id", kind: "number", cell: (v) => v.id }]}
      />
    </Section>
  );
}

/** A version may differ from another only in its references, so they are compared too. */
const linesOf = ({ references, text }: view.SchemaText) => [
  ...references.map((r) => `reference ${r.name} = ${r.subject}:${r.version}`),
  ...text.split("\n"),
];

function Changes({
  from,
  to,
  versions,
}: {
  from: view.SchemaText;
  to: view.SchemaText;
  versions: view.SchemaVersion[];
}) {
  const lines = useMemo(() => folded(difference(linesOf(from), linesOf(to))), [from, to]);
  const choice = (
    <Field
      label="Compare with"
      name="compare"
      value={String(from.version)}
      options={versions.map((v) => [String(v.version), `Version ${v.version}`])}
      onValue={(compare) => go(here({ version: to.version, compare }))}
    />
  );
  return (
    <Section title={`Changes from version ${from.version} to ${to.version}`} actions={choice}>
      {lines.every(({ mark }) => mark === "…") ? (
        <Empty>The text and the references are the same.</Empty>
      ) : (
        <pre class="data difference" role="group" aria-label="Changes" tabIndex={0}>
          {lines.map(({ mark, text }) => {
            const line = `${mark} ${visible(text)}`;
            return mark === "+" ? <ins>{line}</ins> : mark === "-" ? <del>{line}</del> : <span>{line}</span>;
          })}
        </pre>
      )}
    </Section>
  );
}

function Text({ schema }: { schema: view.SchemaText }) {
  const link = ({ subject, version }: view.SchemaReference) => (
    <a href={href(["schemas", subject], { version, attached: route.value.query.attached })}>{visible(subject)}</a>
  );
  return (
    <Section title={`Version ${schema.version}`} actions={<Copy text={schema.text}>Copy schema</Copy>}>
      <small>GUID {schema.guid}</small>
      <pre class="data" role="group" aria-label="Schema" tabIndex={0}>
        {visible(schema.text)}
      </pre>
      {schema.references.length > 0 && (
        <Table
          label="References"
          rows={schema.references}
          columns={[
            { head: "Reference", cell: (r) => visible(r.name) },
            { head: "Subject", cell: link },
            { head: "Version", kind: "number", cell: (r) => r.version },
          ]}
        />
      )}
    </Section>
  );
}
