// Dialogs. The browser keeps the focus within one, closes it on Esc, and gives the focus back.
import { signal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import { useId, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { call, reason, revision } from "../api";
import { visible } from "../format";
import { address, go } from "../route";
import type { Done } from "../view";
import { Field, type Values, valuesOf } from "./form";
import { Note, tell } from "./screen";
import { Prose } from "./text";

/** opened is the open dialog. It keeps its initial props, even if the screen behind it reloads. */
export const opened = signal<VNode>();

/** opens returns a click handler that opens a dialog. */
export const opens = (dialog: VNode) => () => void (opened.value = dialog);

const close = () => void (opened.value = undefined);

type DialogProps = { title: string; wide?: boolean; onClose?: () => void; children?: ComponentChildren };

export function Dialog({ title, wide, onClose = close, children }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const dialog = element.current!;
    dialog.showModal();
    dialog.querySelector<HTMLElement>("form :is(input, select, textarea)")?.focus();
    return () => dialog.close();
  }, []);
  return (
    <dialog ref={element} class={wide ? "wide" : ""} aria-labelledby={id} onCancel={onClose}>
      <div class="heading">
        <h2 id={id}>{title}</h2>
        <button class="small" onClick={onClose}>
          Close
        </button>
      </div>
      {children}
    </dialog>
  );
}

type FormProps = DialogProps & {
  submit: string;
  danger?: boolean;
  unready?: boolean;
  onInput?: () => void;
  /**
   * act submits the form and returns the result. If it returns undefined, the dialog stays open for another step.
   * The signal is aborted when the dialog closes.
   */
  act: (values: Values, closed: AbortSignal) => Promise<Done | undefined>;
};

export function FormDialog({ submit, danger, unready, onInput, act, children, ...dialog }: FormProps) {
  const [state, setState] = useState<{ busy?: boolean; error?: string }>({});
  const closed = useMemo(() => new AbortController(), []);
  useLayoutEffect(() => () => closed.abort(), []);
  const run = async (values: Values) => {
    setState({ busy: true });
    try {
      const answer = await act(values, closed.signal);
      if (!answer) return setState({});
      if (!closed.signal.aborted) close();
      tell(answer.done);
      revision.value++;
    } catch (error) {
      if (!closed.signal.aborted) setState({ error: reason(error) });
      else if (!(error instanceof DOMException)) tell(reason(error));
    }
  };
  const held = Boolean(unready || state.busy);
  return (
    <Dialog {...dialog}>
      <form
        onInput={onInput}
        // Ignore auto-repeat, so that holding Enter cannot both request and confirm a preview.
        onKeyDown={(event) => event.repeat && event.key === "Enter" && event.preventDefault()}

        onSubmit={(event) => (event.preventDefault(), held || run(valuesOf(event.currentTarget)))}
      >
        {children}
        {state.error && (
          <Note tone="bad">
            <Prose text={state.error} />
          </Note>
        )}
        <div class="buttons">
          <button class={danger ? "primary danger" : "primary"} aria-disabled={held} aria-busy={state.busy}>
            {submit}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

/** usePreview holds the preview for a form. Call discard on each input: it also drops a preview that is on its way. */
export function usePreview<T>() {
  const [preview, setPreview] = useState<T>();
  const round = useRef(0);
  const discard = () => (round.current++, setPreview(undefined));
  /** load returns the preview, or undefined if the form has changed in the meantime. */
  const load = async (request: Promise<T>) => {
    const asked = round.current;
    const loaded = await request;
    return asked === round.current ? (setPreview(loaded), loaded) : undefined;
  };
  return { preview, load, discard };
}

type DeleteProps = { noun: string; path: string; name: string; then?: string; children?: ComponentChildren };

/** DeleteDialog deletes the resource path/name once the user has typed its name, and navigates to `then`. */
export function DeleteDialog({ noun, path, name, then, children }: DeleteProps) {
  const [typed, setTyped] = useState("");
  const act = async () => {
    const done = await call<Done>("DELETE", address(path, [name], { confirm: typed }));
    if (then) go(then);
    return done;
  };
  return (
    <FormDialog
      title={`Delete ${noun} ${visible(name)}`}
      submit={`Delete ${noun}`}
      danger
      unready={typed !== name}
      act={act}
    >
      {children}
      <Field label={`Type the ${noun} name to confirm`} name="confirm" value={typed} onValue={setTyped} />
    </FormDialog>
  );
}
