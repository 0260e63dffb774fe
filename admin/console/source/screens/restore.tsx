import { useState } from "preact/hooks";
import { useDocument } from "../api";
import { count, counted, offset, size, unknown, visible } from "../format";
import { Loaded, Note, orUnknown, Screen, Section } from "../parts/screen";
import { Search, Table } from "../parts/table";
import { Badge, Estimate, Name, Prose, Time, type Tone } from "../parts/text";
import { address, go, href, route } from "../route";
import * as view from "../view";
import { toneOf, Verdict } from "./restore_verdict";

const fates: Record<string, [Tone, string]> = {
  empty: ["warning", "restored empty: not tiered"],
  missing: ["bad", "not in the checkpoint"],
  revived: ["plain", "restored, although deleted"],
};

// The preview reads the bucket, so it is loaded once and on request, without polling.
export function Restore() {
  const { check } = route.value.query;
  const [round, setRound] = useState(0);
  const refresh = () => (go(href(["restore"], { check }), "replaceState"), setRound(round + 1));
  return (
    <Screen title="Restore" actions={<button onClick={refresh}>Refresh</button>}>
      <p class="soft">
        A preview of what could be restored from the bucket if all disks were lost now. This screen changes nothing.
      </p>
      <Preview key={`${round} ${check}`} />
    </Screen>
  );
}

function Preview() {
  const { page, search, group_page, check } = route.value.query;
  const fresh = page || search || group_page ? undefined : "true"; // turning a page does not read the bucket again
  const query = { page, search, group_page, fresh, quick: check ? undefined : "true" };
  const asked = useDocument<view.RestorePreview>(address(view.PathRestore, [], query));
  return (
    <Loaded asked={asked}>
      {(preview) => (
        <>
          {preview.impossible ? (
            <Note tone="warning">
              <Prose text={preview.impossible} />
            </Note>
          ) : (
            <>
              <Verdict preview={preview} />
              <Outcome preview={preview} />
            </>
          )}
          {preview.checkpoints.length > 0 && <Checkpoints checkpoints={preview.checkpoints} />}
        </>
      )}
    </Loaded>
  );
}

function Fate({ topic: { fate, state, lost, offsets }, estimated }: { topic: view.RestoreTopic; estimated: boolean }) {
  if (fate !== "restored") return <Badge tone={fates[fate]?.[0]}>{fates[fate]?.[1] ?? fate}</Badge>;
  const part = Number(offsets) > 0 ? "restored without its newest records" : "restored empty: nothing uploaded yet";
  const words = state !== "whole" ? state : Number(lost) < 0 ? "unknown" : Number(lost) > 0 ? part : "restored";
  return <Badge tone={toneOf(state, lost, estimated)}>{words}</Badge>;
}

function Outcome({ preview }: { preview: view.RestorePreview }) {
  const partition = {
    head: "Partition",
    cell: (p: view.RestoreDefect | view.RestoreInexact) => <Name name={`${p.topic}-${p.partition}`} />,
  };
  return (
    <>
      {preview.defects.length > 0 && (
        <Section title="Problems in the bucket">
          <Table
            label="Problems in the bucket"
            rows={preview.defects}
            columns={[partition, { head: "Details", kind: "prose", cell: (p) => p.detail }]}
          />
        </Section>
      )}
      {preview.point && preview.point.inexact.length > 0 && (
        <Section title="Partitions that differ from the restore point">
          <Table
            label="Partitions that differ"
            rows={preview.point.inexact}
            columns={[partition, { head: "Reason", kind: "prose", cell: (p) => p.reason }]}
          />
        </Section>
      )}
      <Section title="Topics">
        <Search label="Find a topic" />
        <Table
          label="Topics after a restore"
          rows={preview.topics}
          page={preview.page}
          empty="There are no topics."
          columns={[
            { head: "Topic", cell: (t) => <Name name={t.name} /> },
            {
              head: "Outcome",
              cell: (t) => (
                <>
                  <Fate topic={t} estimated={preview.estimated} />{" "}
                  {t.damaged_objects > 0 && <Badge tone="bad">{counted(t.damaged_objects, "damaged object")}</Badge>}
                </>
              ),
            },
            { head: "Records restored", kind: "number", cell: (t) => <Estimate offsets={t.offsets} /> },
            { head: "Size", kind: "number", cell: (t) => size(t.bytes) },
            {
              head: "Records lost",
              kind: "number",
              cell: (t) => (Number(t.lost) < 0 ? "unknown" : <Estimate offsets={t.lost} />),
            },
            {
              head: "Lost from",
              cell: (t) => (Number(t.lost) > 0 ? <Time at={t.lost_from} precision="minute" /> : unknown),
            },
          ]}
        />
      </Section>
      <Section title="Committed offsets after a restore">
        {preview.changelogs_ahead.map((ahead) => (
          <Note tone="warning">
            With <code>--rewind-groups complete</code>, the changelog of group {visible(ahead.group)} would be ahead of
            its input. <Prose text={ahead.advice} />
          </Note>
        ))}
        <Table
          label="Groups after a restore"
          rows={preview.groups}
          page={preview.group_page}
          pageName="group_page"
          empty={
            preview.estimated
              ? "They are known only after a check."
              : orUnknown(preview.silent, "No group has committed offsets.")
          }
          columns={[
            { head: "Group", cell: (g) => <Name name={g.group} /> },
            { head: "Topic", cell: (g) => <Name name={g.topic} /> },
            { head: "Partition", kind: "number", cell: (g) => g.partition },
            { head: "Current", kind: "number", cell: (g) => offset(g.committed) },
            {
              head: "Restored",
              kind: "number",
              cell: (g) => (
                <>
                  {g.moved_back && <Badge tone="warning">rewound</Badge>} {offset(g.restored)}
                </>
              ),
            },
          ]}
        />
      </Section>
    </>
  );
}

function Checkpoints({ checkpoints }: { checkpoints: view.RestoreCheckpoint[] }) {
  return (
    <Section title="Checkpoints in the bucket">
      <Table
        label="Checkpoints"
        rows={checkpoints}
        columns={[
          {
            head: "Written",
            cell: (c) => (
              <>
                <Time at={c.written_at} /> {c.used && <Badge>used for a restore</Badge>}
              </>
            ),
          },
          { head: "Topics", kind: "number", cell: (c) => count(c.topics) },
          {
            head: "Object",
            kind: "prose",
            cell: (c) => (
              <>
                <code>{c.key}</code>{" "}
                {c.damaged && (
                  <>
                    <Badge tone="bad">corrupt</Badge> {c.damaged}
                  </>
                )}
              </>
            ),
          },
        ]}
      />
    </Section>
  );
}
