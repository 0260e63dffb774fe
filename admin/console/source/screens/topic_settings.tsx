import { useState } from "preact/hooks";
import { call, useDocument } from "../api";
import { duration, size } from "../format";
import { FormDialog, opens, usePreview } from "../parts/dialog";
import { Check, Field } from "../parts/form";
import { Act, Loaded, Note } from "../parts/screen";
import { Search, Table } from "../parts/table";
import { Badge, Prose } from "../parts/text";
import { address, route } from "../route";
import * as view from "../view";

/** meaning formats a .ms or .bytes setting in readable units, or returns "" if that would not help. */
function meaning(name: string, value: string): string {
  const n = Number(value);
  if (!(n >= 1000 && n <= Number.MAX_SAFE_INTEGER)) return "";
  return name.endsWith(".ms") ? duration(n) : name.endsWith(".bytes") ? size(n) : "";
}

function typeHint({ name, type }: view.Setting): string {
  if (name.endsWith(".ms")) return "Milliseconds, or a time such as 3d or 1h30m.";
  return name.endsWith(".bytes") ? "Bytes, or a size such as 10GiB." : `Type: ${type}.`;
}

function Value({ name, value }: { name: string; value: string }) {
  return (
    <>
      {value === "" ? <em class="soft">empty</em> : <code>{value}</code>} <small>{meaning(name, value)}</small>
    </>
  );
}

export function Settings({ topic }: { topic: string }) {
  const path = address(view.PathTopics, [topic, "settings"]);
  const asked = useDocument<view.TopicSettings>(path);
  const search = (route.value.query.search ?? "").toLowerCase();
  return (
    <>
      <Search label="Find a setting" />
      <Loaded asked={asked}>
        {({ settings, alter }) => (
          <Table
            label="Settings"
            rows={settings.filter(({ name, help }) => `${name} ${help}`.toLowerCase().includes(search))}
            columns={[
              {
                head: "Setting",
                kind: "prose",
                cell: (s) => (
                  <>
                    <strong>{s.name}</strong>
                    <br />
                    <small>
                      <Prose text={s.help} />
                    </small>
                  </>
                ),
              },
              { head: "Value", cell: (s) => <Value name={s.name} value={s.value} /> },
              {
                head: "Source",
                cell: (s) => (s.origin === "topic" ? <Badge>this topic</Badge> : <span class="soft">{s.origin}</span>),
              },
              { head: "Default", cell: (s) => s.origin === "topic" && <Value name={s.name} value={s.default} /> },
              {
                head: "Change",
                kind: "buttons",
                cell: (s) => (
                  <Act
                    may={alter}
                    kind="small"
                    label={`Change ${s.name}`}
                    onClick={opens(<Change path={path} setting={s} />)}
                  >
                    Change
                  </Act>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </>
  );
}

function Change({ path, setting }: { path: string; setting: view.Setting }) {
  const { name } = setting;
  const [value, setValue] = useState(setting.value);
  const [reset, setReset] = useState(false);
  const { preview, load, discard } = usePreview<view.SettingsPreview>();
  // A change with warnings takes a second submit.
  const act = async () => {
    const body: view.SettingsChange = reset ? { reset: [name] } : { set: { [name]: value } };
    const checked = preview ?? (await load(call("POST", `${path}/preview`, { body })));
    if (!checked || (!preview && checked.warnings.length > 0)) return undefined;
    await call("PATCH", path, { body: checked.change }).finally(discard);
    return {
      done: reset ? `Reset \`${name}\` to its default.` : `Set \`${name}\` to \`${checked.change.set?.[name]}\`.`,
    };
  };
  const warnings = preview?.warnings ?? [];
  const submit = preview?.removes ? "Save and remove records" : warnings.length > 0 ? "Save anyway" : "Save";
  return (
    <FormDialog title={name} submit={submit} danger={preview?.removes} onInput={discard} act={act}>
      <p>
        <Prose text={setting.help} />
      </p>
      {!reset && (
        <Field
          label="Value"
          name="value"
          value={value}
          onValue={setValue}
          hint={meaning(name, value) || typeHint(setting)}
        />
      )}
      {setting.origin === "topic" && (
        <Check label={`Reset to the default (${setting.default || "empty"})`} checked={reset} onChecked={setReset} />
      )}
      {warnings.length > 0 && (
        <Note tone={preview?.removes ? "bad" : "warning"}>
          {warnings.map((text) => (
            <p>
              <Prose text={text} />
            </p>
          ))}
        </Note>
      )}
    </FormDialog>
  );
}
