import { counted, duration, size } from "../format";
import { Badge, Prose, type Tone } from "../parts/text";
import type * as view from "../view";

function atRisk(ms: number): string {
  return ms < 0 ? "unknown" : ms === 0 ? "nothing" : `last ${duration(ms)}`;
}

const stateTones: Record<string, Tone> = { whole: "good", damaged: "bad" };

/** stateTone is the colour of a restore's state. */
export function stateTone(state: string): Tone {
  return stateTones[state] ?? "warning";
}

/** AtRisk shows the age of the oldest record at risk, and the state of a restore unless it is whole. */
export function AtRisk({ ms, state }: { ms: number; state: string }) {
  if (state === "whole") return <>{atRisk(ms)}</>;
  return (
    <>
      <Badge tone={stateTone(state)}>{state}</Badge> {ms > 0 && atRisk(ms)}
    </>
  );
}

export function BackupState({ backup: { enabled, objects, bytes } }: { backup: view.BackupStatus }) {
  return (
    <>
      The continuous backup is {enabled ? "on" : "off"}
      {objects >= 0 && `, with ${counted(objects, "object")} of ${size(bytes)} in total`}.
    </>
  );
}

/** Risk shows what would be lost if all disks failed now. */
export function Risk({ risk }: { risk: view.Risk | null }) {
  if (!risk) return null;
  return (
    <p class="soft">
      <Prose text={risk.summary} /> <BackupState backup={risk.backup} />
    </p>
  );
}
