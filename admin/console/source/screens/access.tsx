import { call, refreshMs, useDocument } from "../api";
import { count, rate, size, visible } from "../format";
import { DeleteDialog, FormDialog, opens } from "../parts/dialog";
import { Field, type Values } from "../parts/form";
import { Act, Loaded, Screen, tabOf, Tabs } from "../parts/screen";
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
      <p>The user cannot log in any more. Its ACLs and quotas stay.</p>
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
            empty="There are no users. One that you add can log in on listeners with SASL."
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
                head: "Rights",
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
    if (password !== again) throw new Error("The two passwords differ.");
    const body: view.UserChange = {
      password,
      mechanisms: user?.mechanisms.filter((known) => known.startsWith("SCRAM")),
    };
    return call<view.Done>("PUT", address(view.PathUsers, [name]), { body });
  };
  return (
    <FormDialog title={user ? `New password for ${visible(user.name)}` : "Add a user"} submit="Save" act={act}>
      {!user && (
        <Field label="Name" name="name" required hint="If there is a user of this name, it gets the new password." />
      )}
      <Field label="Password" name="password" secret required autocomplete="new-password" />
      <Field label="Password again" name="again" secret required autocomplete="new-password" />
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
        {({ quotas, page, alter }) => (
          <Table
            label="Quotas"
            rows={quotas}
            page={page}
            empty="There are no quotas: each client takes what it can."
            columns={[
              { head: "For", cell: ({ quota }) => holder(quota) },
              { head: "Quota", cell: ({ quota }) => quota.key },
              { head: "Limit on each broker", kind: "number", cell: ({ quota }) => amount(quota.key, quota.value) },
              {
                head: "Used",
                kind: "number",
                cell: ({ quota, use }) => (
                  <>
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
      throw new Error(`The limit is a number, such as 1048576, not “${value}”.`);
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
            <Field label="Address" name="ip" />
          </div>
          <p class="soft">
            A user, a client id, both, or an address. <code>{"<default>"}</code> is each that has no quota of its own.
          </p>
          <Field label="Quota" name="key" options={quotaKeys} />
        </>
      )}
      <Field
        label="Limit"
        name="value"
        required
        value={quota && String(quota.value)}
        hint="A second, on each broker. 0 removes the quota."
      />
    </FormDialog>
  );
}

function Denials() {
  const asked = useDocument<view.Denials>(view.PathDenials, refreshMs);
  return (
    <Loaded asked={asked}>
      {({ denials }) => (
        <Table
          label="Latest denials"
          rows={denials}
          empty="Nothing was refused lately."
          columns={[
            { head: "Last", cell: (d) => <Time at={d.at} /> },
            {
              head: "Who",
              cell: (d) => (
                <>
                  {visible(d.principal)}
                  <br />
                  <small>from {d.host}</small>
                </>
              ),
            },
            {
              head: "Wanted",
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
            { head: "Times", kind: "number", cell: (d) => count(d.times) },
            { head: "Why not", kind: "prose", cell: (d) => <Prose text={d.reason} /> },
          ]}
        />
      )}
    </Loaded>
  );
}
