// Producing one message.
import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { call } from "../api";
import { FormDialog } from "../parts/dialog";
import { Check, Field, pairs, type Values } from "../parts/form";
import { address, route } from "../route";
import * as view from "../view";

/** produced counts the messages produced here that the current search would miss without a restart. */
export const produced = signal(0);

const encodings: [string, string][] = [
  ["text", "Text"],
  ["hex", "Hexadecimal"],
  ["base64", "Base64"],
];

export function Produce({ topic }: { topic: string }) {
  const [tombstone, setTombstone] = useState(false);
  const act = async (form: Values) => {
    const body: view.NewMessage = {
      partition: form.partition ? Number(form.partition) : undefined,
      key: form.key || null,
      value: tombstone ? null : (form.value ?? ""),
      headers: pairs(form.headers, "header").map(([key, value]) => ({ key, value })),
      key_encoding: form.key_encoding,
      value_encoding: form.value_encoding,
    };
    const { partition, offset } = await call<view.Produced>("POST", address(view.PathMessages, [topic]), { body });
    if (route.value.query.start !== "live") produced.value++;
    return { done: `Produced the message at offset ${offset} of partition ${partition}.` };
  };
  return (
    <FormDialog title={`Produce to ${topic}`} submit="Send" act={act}>
      <div class="row">
        <Field label="Key" name="key" placeholder="null" />
        <Field label="Key encoding" name="key_encoding" options={encodings} />
      </div>
      {!tombstone && <Field label="Value" name="value" rows={6} />}
      <Check label="Null value (tombstone)" checked={tombstone} onChecked={setTombstone} />
      <div class="row">
        {!tombstone && <Field label="Value encoding" name="value_encoding" options={encodings} />}
        <Field label="Partition" name="partition" digits placeholder="by key" />
      </div>
      <Field label="Headers" name="headers" rows={2} hint="One NAME=VALUE per line." />
    </FormDialog>
  );
}
