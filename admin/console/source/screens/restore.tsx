import { revision, useDocument } from "../api";
import { count, counted, offset, size, unknown, visible } from "../format";
import { Command, Loaded, Note, Screen, Section } from "../parts/screen";
import { listQuery, Search, Table } from "../parts/table";
import { Badge, Estimate, Prose, Time, type Tone } from "../parts/text";
import { address, here, route } from "../route";
import * as view from "../view";
import { BackupState, stateTone } from "./risk";

const fates: Record<string, [Tone, string]> = {
  empty: ["warning", "restored empty: not tiered"],
  missing: ["bad", "not in the checkpoint"],
  revived: ["plain", "restored, although deleted"],
};

// The preview reads the bucket, so it is loaded once and on request, without polling.
export function Restore() {
  const { group_page, check } = route.value.query;
  const query = { ...listQuery(), group_page, quick: check ? undefined : "true" };
  const asked = useDocument<view.RestorePreview>(address(view.PathRestore, [], query));
  return (
    <Screen title="Restore" actions={<button onClick={() => revision.value++}>Refresh</button>}>
      <p class="soft">
        A preview of what could be restored from the bucket if all disks were lost now. This screen changes nothing.
      </p>
      <Loaded asked={asked}>
        {(preview) => (
          <>
            {preview.impossible ? (
              <Note tone="warning">
                <Prose text={preview.impossible} />
              </Note>
            ) : (
              <Outcome preview={preview} />
            )}
            {preview.checkpoints.length > 0 && <Checkpoints checkpoints={preview.checkpoints} />}
          </>
        )}
      </Loaded>
    </Screen>
  );
}

// Green means that nothing would be lost: the state is whole, and no record awaits its upload.
function toneOf(state: string, lost: string): Tone {
  return state === "whole" && Number(lost) > 0 ? "plain" : stateTone(state);
}

function Fate({ topic: { fate, state, lost, offsets } }: { topic: view.RestoreTopic }) {
  if (fate !== "restored") return <Badge tone={fates[fate]?.[0]}>{fates[fate]?.[1] ?? fate}</Badge>;
  const part = Number(offsets) > 0 ? "restored without its newest records" : "restored empty: nothing uploaded yet";
  return <Badge tone={toneOf(state, lost)}>{state !== "whole" ? state : Number(lost) > 0 ? part : "restored"}</Badge>;
}

function Point({ point, estimated, state }: { point: view.RestorePoint; estimated: boolean; state: string }) {
  const exact = estimated
    ? "The point is complete. Only a check tells whether the restore would be exact."
    : "The restore would be exact: the covered topics and the committed offsets are those of that instant.";
  return (
    <p>
      A restore would use the restore point of <Time at={point.at} />. {point.exact && state === "whole" && exact}
      {!point.exact && "The restore would not be exact: some partitions differ from that instant."}
    </p>
  );
}

function Outcome({ preview }: { preview: view.RestorePreview }) {
  const risk = preview.risk!;
  return (
    <>
      <div class={`card health ${toneOf(risk.state, preview.lost)}`}>
        <p class="verdict">
          <span>
            <Prose text={risk.summary} />
          </span>
        </p>
        <p class="soft">
          <BackupState backup={risk.backup} />
        </p>
        {preview.point && <Point point={preview.point} estimated={preview.estimated} state={risk.state} />}
        {preview.estimated && (
          <p>
            This is an estimate from the brokers, because a check would take many requests. No object was read.{" "}
            <a href={here({ check: "true" })}>Check the bucket</a>
          </p>
        )}
        {preview.directory && <p>The bucket is a directory. If its disk is lost too, nothing can be restored.</p>}
        {preview.verified_at < 0 ? (
          <p>
            <Prose text="Older objects are not verified. Run `firn tier verify` to check that they still exist." />
          </p>
        ) : (
          <p>
            The objects in the bucket were last verified at <Time at={preview.verified_at} precision="minute" />.
          </p>
        )}
        <p>To restore, run this on a machine with an empty data directory, while this cluster is not running:</p>
        <Command text={preview.command} />
      </div>
      {preview.point && preview.point.inexact.length > 0 && (
        <Section title="Partitions that differ from the restore point">
          <Table
            label="Partitions that differ"
            rows={preview.point.inexact}
            columns={[
              { head: "Partition", cell: (p) => `${p.topic}-${p.partition}` },
              { head: "Reason", kind: "prose", cell: (p) => p.reason },
            ]}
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
            { head: "Topic", cell: (t) => t.name },
            {
              head: "Outcome",
              cell: (t) => (
                <>
                  <Fate topic={t} />{" "}
                  {t.damaged_objects > 0 && <Badge tone="bad">{counted(t.damaged_objects, "damaged object")}</Badge>}
                </>
              ),
            },
            { head: "Records restored", kind: "number", cell: (t) => <Estimate offsets={t.offsets} /> },
            { head: "Size", kind: "number", cell: (t) => size(t.bytes) },
            { head: "Records lost", kind: "number", cell: (t) => <Estimate offsets={t.lost} /> },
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
          empty={preview.estimated ? "They are known only after a check." : "No group has committed offsets."}
          columns={[
            { head: "Group", cell: (g) => visible(g.group) },
            { head: "Topic", cell: (g) => g.topic },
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
