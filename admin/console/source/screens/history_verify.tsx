// Verifications of the bucket, and the damage that the nodes know of.
import { call, reason, refreshMs, revision, useDocument } from "../api";
import { count, counted, unknown } from "../format";
import { FormDialog } from "../parts/dialog";
import { Field, type Values } from "../parts/form";
import { Act, Loaded, Note, orUnknown, Section, tell } from "../parts/screen";
import { Table } from "../parts/table";
import { Badge, Meter, Name, Prose, Time } from "../parts/text";
import { address } from "../route";
import * as view from "../view";
import { HealthFindings } from "./overview";

const depths: Record<string, string> = {
  listing: "names and sizes",
  tails: "names, sizes and the end of each object",
  data: "every byte of every object",
};

const damageChecks = ["objects_damaged", "records_corrupt", "bucket_wrong", "restore_at_risk"];

/** Damage shows the health findings about the bucket, which outlast the verification that led to them. */
export function Damage() {
  const asked = useDocument<view.Health>(view.PathHealth, 2 * refreshMs);
  const findings = asked.data?.findings.filter(({ check }) => damageChecks.includes(check)) ?? [];
  return findings.length === 0 ? null : (
    <div class="card health">
      <HealthFindings findings={findings} />
    </div>
  );
}

export function Verification({ may }: { may: view.Action }) {
  const asked = useDocument<view.Verification>(view.PathVerify, refreshMs);
  const stop = () =>
    call("DELETE", view.PathVerify).then(
      () => revision.value++,
      (error) => tell(reason(error)),
    );
  return (
    <Section
      title="Verification"
      actions={
        asked.data?.running && (
          <Act may={may} kind="small" onClick={stop}>
            Stop
          </Act>
        )
      }
    >
      <Loaded asked={asked}>
        {(last) => (
          <>
            <Outcome last={last} />
            {last.findings?.length > 0 && <Findings findings={last.findings} />}
          </>
        )}
      </Loaded>
    </Section>
  );
}

function Findings({ findings }: { findings: view.Finding[] }) {
  const advice = new Set(findings.map((f) => f.advice).filter(Boolean));
  return (
    <>
      <Table
        label="Findings"
        rows={findings}
        columns={[
          { head: "Kind", cell: (f) => f.kind },
          {
            head: "State",
            cell: (f) => (f.resolved ? <Badge tone="good">resolved</Badge> : <Badge tone="bad">open</Badge>),
          },
          { head: "Partition", cell: (f) => (f.topic ? <Name name={`${f.topic}-${f.partition}`} /> : unknown) },
          {
            head: "Offsets",
            cell: (f) => (f.end_offset > f.base_offset ? `${f.base_offset}–${f.end_offset - 1}` : unknown),
          },
          {
            head: "Details",
            kind: "prose",
            cell: (f) => (
              <>
                {f.detail} <code>{f.key}</code>
              </>
            ),
          },
        ]}
      />
      {findings.some((f) => f.resolved) && (
        <p>A resolved object has been uploaded again, put back, or removed from its log. It needs no action.</p>
      )}
      {[...advice].map((text) => (
        <p>
          <Prose text={text} />
        </p>
      ))}
    </>
  );
}

/** doubtsOf lists what makes a verification less than a success, besides its findings. */
const doubtsOf = ({ error, unanswered, metadata }: view.Verification) =>
  [
    error && `It is incomplete: ${error}`,
    unanswered.length > 0 && `No response from broker ${unanswered.join(", ")}, which may have run a later one`,
    metadata?.differing.length &&
      `The metadata differs on node ${metadata.differing.join(", ")}: the overview says what to do`,
    metadata?.missing.length && `The metadata of node ${metadata.missing.join(", ")} could not be compared`,
  ].filter((text) => typeof text === "string" && text !== "") as string[];

function Outcome({ last }: { last: view.Verification }) {
  const found = Object.values(last.found ?? {}).reduce((sum, n) => sum + n, 0);
  const resolved = last.findings.filter((f) => f.resolved).length;
  const doubts = doubtsOf(last);
  if (last.started_at === 0) return <Note>{orUnknown(last.unanswered, "No verification has run yet.")}</Note>;
  return (
    <Note tone={found > resolved || doubts.length > 0 ? "warning" : last.running ? "plain" : "good"}>
      {last.running ? "Running since " : "Finished "}
      <Time at={last.running ? last.started_at : last.ended_at} precision="minute" />: {counted(last.objects, "object")}{" "}
      in {count(last.verified)} of {counted(last.partitions, "partition")},{" "}
      {found > 0 ? counted(found, "finding") : "no findings"}
      {resolved > 0 && `, ${count(resolved)} resolved`}. It covers {last.topics?.join(", ") || "all topics"}, at depth{" "}
      <code>{last.depth}</code>: {depths[last.depth]}.
      {doubts.map((text) => (
        <p>
          <Prose text={text} />
        </p>
      ))}
      {last.running && <Meter part={last.verified} whole={last.partitions} />}
    </Note>
  );
}

/** Verify begins a verification of one topic, or of all. Its default depth is that of `firn tier verify`. */
export function Verify({ topic }: { topic?: string }) {
  const act = async ({ depth }: Values) => {
    const query = depth ? { topic, depth } : { topic, depth: "tails", avoid_reads: "true" };
    const started = await call<view.Verification>("POST", address(view.PathVerify, [], query));
    return { done: `Started the verification, at depth \`${started.depth}\`.` };
  };
  return (
    <FormDialog title={`Verify ${topic ?? "the bucket"}`} submit="Verify" act={act}>
      <p>Compares the objects in the bucket with the manifests. Leaders then repair what they can from the replicas.</p>
      <Field
        label="Depth"
        name="depth"
        options={[
          ["", "default: tails, or listing with a storage class"],
          ...Object.entries(depths).map(([depth, words]): [string, string] => [depth, `${depth}: ${words}`]),
        ]}
      />
    </FormDialog>
  );
}
