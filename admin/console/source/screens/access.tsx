import { call, refreshMs, useDocument } from "../api";
import { count, rate, size, visible } from "../format";
import { DeleteDialog, FormDialog, opens } from "../parts/dialog";
import { Field, type Values } from "../parts/form";
import { Act, Loaded, orUnknown, Screen, tabOf, Tabs } from "../parts/screen";
import { listQuery, Search, Table } from "../parts/table";
import { Badge, Meter, Prose, Time } from "../parts/text";
import { address, href } from "../route";
import * as view from "../view";
import { ACLs, MayThey } from "./access_rules";

const tabs = { Users, ACLs, Check: MayThey, Quotas, Denials };

export function Access({ tab }: { tab?: string }) {
  const names = Object.keys(tabs) as (keyof typeof tabs)[];
  const chosen = tabOf(names, tab);
  const Chosen = tabs[chosen];
  return (
    <Screen title="Access">
      <Tabs path={["access"]} names={names} chosen={chosen} />
      <Chosen />
    </Screen>
  );
}

function Users() {
  const asked = useDocument<view.Users>(address(view.PathUsers, [], listQuery()));
  const remove = (name: string) => (
    <DeleteDialog noun="user" path={view.PathUsers} name={name}>
      <p>The user will no longer be able to authenticate. Its ACLs and quotas remain.</p>
    </DeleteDialog>
  );
  const buttons = (user: view.User, may: view.Action) =>
    user.mechanisms.some((name) => name.startsWith("SCRAM")) && (
      <>
        <Act may={may} kind="small" label={`New password for ${user.name}`} onClick={opens(<Password user={user} />)}>
          New password
        </Act>{" "}
        <Act may={may} kind="small" label={`Delete ${user.name}`} onClick={opens(remove(user.name))}>
          Delete
        </Act>
      </>
    );
  return (
    <>
      <Search label="Find a user">
        {asked.data && (
          <Act may={asked.data.alter} kind="primary" onClick={opens(<Password />)}>
            Add user
          </Act>
        )}
      </Search>
      <Loaded asked={asked}>
        {({ users, page, alter }) => (
          <Table
            label="Users"
            rows={users}
            page={page}
            empty="There are no users. Users that you add can authenticate on SASL listeners."
            columns={[
              {
                head: "Name",
                cell: (u) => (
                  <>
                    {visible(u.name)} {u.super && <Badge>super user</Badge>}
                  </>
                ),
              },
              { head: "Mechanisms", cell: (u) => u.mechanisms.join(", ") },
              {
                head: "Permissions",
                cell: (u) => <a href={href(["access", "acls"], { principal: `User:${u.name}` })}>ACLs</a>,
              },
              { head: "Change", kind: "buttons", cell: (u) => buttons(u, alter) },
            ]}
          />
        )}
      </Loaded>
    </>
  );
}

/** Password adds a user, or gives one a new password for the mechanisms that it has. */
function Password({ user }: { user?: view.User }) {
  const act = ({ name = user?.name ?? "", password = "", again }: Values) => {
    if (password !== again) throw new Error("The passwords do not match.");
    const body: view.UserChange = {
      password,
      mechanisms: user?.mechanisms.filter((known) => known.startsWith("SCRAM")),
    };
    return call<view.Done>("PUT", address(view.PathUsers, [name]), { body });
  };
  return (
    <FormDialog title={user ? `New password for ${visible(user.name)}` : "Add a user"} submit="Save" act={act}>
      {!user && (
        <Field label="Name" name="name" required hint="If this user already exists, its password is replaced." />
      )}
      <Field label="Password" name="password" secret required autocomplete="new-password" />
      <Field label="Confirm password" name="again" secret required autocomplete="new-password" />
    </FormDialog>
  );
}

const quotaKeys = [
  "producer_byte_rate",
  "consumer_byte_rate",
  "request_percentage",
  "controller_mutation_rate",
  "connection_creation_rate",
];

const amount = (key: string, n: number) =>
  key.endsWith("byte_rate") ? `${size(n)}/s` : key.endsWith("percentage") ? `${rate(n)} %` : `${rate(n)}/s`;

const holder = ({ user, client_id, ip }: view.Quota) =>
  visible(
    [user && `user ${user}`, client_id && `client ${client_id}`, ip && `address ${ip}`].filter(Boolean).join(", "),
  );

function Quotas() {
  const asked = useDocument<view.Quotas>(address(view.PathQuotas, [], listQuery()), refreshMs);
  return (
    <>
      <Search label="Find a quota">
        {asked.data && (
          <Act may={asked.data.alter} kind="primary" onClick={opens(<SetQuota />)}>
            Set a quota
          </Act>
        )}
      </Search>
      <Loaded asked={asked}>
        {({ quotas, page, alter, silent }) => (
          <Table
            label="Quotas"
            rows={quotas}
            page={page}
            empty="There are no quotas: clients are not throttled."
            columns={[
              { head: "Entity", cell: ({ quota }) => holder(quota) },
              { head: "Quota", cell: ({ quota }) => quota.key },
              { head: "Limit per broker", kind: "number", cell: ({ quota }) => amount(quota.key, quota.value) },
              {
                head: "Used",
                kind: "number",
                cell: ({ quota, use }) => (
                  <>
                    {silent.length > 0 && "≥ "}
                    {amount(quota.key, use)} <Meter part={use} whole={quota.value} />
                  </>
                ),
              },
              {
                head: "Change",
                kind: "buttons",
                cell: ({ quota }) => (
                  <Act may={alter} kind="small" onClick={opens(<SetQuota quota={quota} />)}>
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

function SetQuota({ quota }: { quota?: view.Quota }) {
  const act = ({ user, client_id, ip, key = "", value = "" }: Values) => {
    if (!(Number(value) >= 0) || !value.trim())
      throw new Error(`The limit must be a number, such as 1048576, not “${value}”.`);
    const body: view.Quota = { ...(quota ?? { user, client_id, ip, key }), value: Number(value) };
    return call<view.Done>("PUT", view.PathQuotas, { body });
  };
  return (
    <FormDialog title={quota ? `${quota.key} of ${holder(quota)}` : "Set a quota"} submit="Save" act={act}>
      {!quota && (
        <>
          <div class="row">
            <Field label="User" name="user" />
            <Field label="Client id" name="client_id" />
            <Field label="IP address" name="ip" />
          </div>
          <p class="soft">
            Enter a user, a client id, both, or an IP address. <code>{"<default>"}</code> applies to each one that has
            no quota of its own.
          </p>
          <Field label="Quota" name="key" options={quotaKeys} />
        </>
      )}
      <Field
        label="Limit"
        name="value"
        required
        value={quota && String(quota.value)}
        hint="Per second and per broker. 0 removes the quota."
      />
    </FormDialog>
  );
}

function Denials() {
  const asked = useDocument<view.Denials>(view.PathDenials, refreshMs);
  return (
    <Loaded asked={asked}>
      {({ denials, silent }) => (
        <Table
          label="Recent denials"
          rows={denials}
          empty={orUnknown(silent, "No requests were denied recently.")}
          columns={[
            { head: "Last seen", cell: (d) => <Time at={d.at} /> },
            {
              head: "Principal",
              cell: (d) => (
                <>
                  {visible(d.principal)}
                  <br />
                  <small>from {d.host}</small>
                </>
              ),
            },
            {
              head: "Operation",
              cell: (d) => (
                <>
                  {d.operation} on {d.resource_type} {visible(d.resource)}
                  <br />
                  <small>
                    {d.api}, broker {d.broker}
                  </small>
                </>
              ),
            },
            { head: "Count", kind: "number", cell: (d) => count(d.times) },
            { head: "Reason", kind: "prose", cell: (d) => <Prose text={d.reason} /> },
          ]}
        />
      )}
    </Loaded>
  );
}
