// The verdict at the top of the Restore screen, with what was checked and what to do.
import { counted } from "../format";
import { Command } from "../parts/screen";
import { Prose, Time, type Tone } from "../parts/text";
import { here } from "../route";
import type * as view from "../view";
import { BackupState, stateTone } from "./risk";

/** toneOf is green only if nothing would be lost: the bucket was checked, is whole, and has every record. */
export function toneOf(state: string, lost: string, estimated: boolean): Tone {
  if (state !== "whole") return stateTone(state);
  return Number(lost) < 0 ? "warning" : Number(lost) > 0 || estimated ? "plain" : "good";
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

function Loss({ preview: { lost, unreadable } }: { preview: view.RestorePreview }) {
  if (Number(lost) === 0) return null;
  return (
    <p>
      <strong>
        {Number(lost) < 0 ? "How many records would be lost is unknown." : `${counted(lost, "offset")} would be lost.`}
      </strong>{" "}
      {Number(unreadable) > 0 && `Missing or corrupt objects hold ${counted(unreadable, "offset")}.`}
    </p>
  );
}

function NextStep({ state }: { state: string }) {
  if (state === "whole") return null;
  return state === "damaged" ? (
    <p>
      <a href="#/history">Verify the bucket</a> now: the leaders then upload what the replicas still have, and the
      findings say what to do about the rest. A restore that finds damage needs <code>--allow-damaged</code>.
    </p>
  ) : (
    <p>
      The <a href="#/">overview</a> shows the cause, and what to do.
    </p>
  );
}

function Checked({ preview: { estimated, read_at, verified_at } }: { preview: view.RestorePreview }) {
  return (
    <p>
      {estimated ? (
        <>
          This is an estimate from the brokers, because a check would take many requests. No object was read.{" "}
          <a href={here({ check: "true" })}>Check the bucket</a>.
        </>
      ) : (
        <>
          The names and sizes of the objects were checked at <Time at={read_at} precision="clock" />, but not their
          contents.
        </>
      )}{" "}
      {verified_at >= 0 && (
        <>
          The last verification of all topics began at <Time at={verified_at} precision="minute" />.
        </>
      )}
    </p>
  );
}

export function Verdict({ preview }: { preview: view.RestorePreview }) {
  const { state, summary, backup } = preview.risk!;
  return (
    <div class={`card health ${toneOf(state, preview.lost, preview.estimated)}`}>
      <p class="verdict">
        <span>
          <Prose text={summary} />
        </span>
      </p>
      <Loss preview={preview} />
      <NextStep state={state} />
      <p class="soft">
        <BackupState backup={backup} />
      </p>
      {preview.point && <Point point={preview.point} estimated={preview.estimated} state={state} />}
      <Checked preview={preview} />
      {preview.directory && <p>The bucket is a directory. If its disk is lost too, nothing can be restored.</p>}
      <p>To restore, run this on a machine with an empty data directory, while this cluster is not running:</p>
      <Command text={preview.command} />
    </div>
  );
}
