// The ACL list and the permission check.
import { useState } from "preact/hooks";
import { call, useDocument } from "../api";
import { visible } from "../format";
import { FormDialog, opens } from "../parts/dialog";
import { Check, Choice, Field, type Values, valuesOf } from "../parts/form";
import { Act, Loaded, Note } from "../parts/screen";
import { type Column, listQuery, Search, Table } from "../parts/table";
import { Badge, Name, Prose } from "../parts/text";
import { address, go, here, route } from "../route";
import * as view from "../view";

/** operations lists the ACL operations for each resource type. */
const operations: Record<string, string[]> = {
  TOPIC: ["READ", "WRITE", "DESCRIBE", "CREATE", "DELETE", "ALTER", "DESCRIBE_CONFIGS", "ALTER_CONFIGS"],
  GROUP: ["READ", "DESCRIBE", "DELETE", "DESCRIBE_CONFIGS", "ALTER_CONFIGS"],
  CLUSTER: ["DESCRIBE", "ALTER", "CREATE", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CLUSTER_ACTION"],
  TRANSACTIONAL_ID: ["WRITE", "DESCRIBE"],
};

const resourceOf = (acl: view.ACL) => (
  <>
    {acl.resource_type}{" "}
    <strong>
      <Name name={acl.resource} />
    </strong>{" "}
    {acl.pattern === "PREFIXED" && <Badge>prefix</Badge>}
  </>
);

export const aclColumns: Column<view.ACL>[] = [
  { head: "Principal", cell: (acl) => visible(acl.principal) },
  {
    head: "Permission",
    cell: (acl) => <Badge tone={acl.permission === "DENY" ? "bad" : "good"}>{acl.permission}</Badge>,
  },
  { head: "Operation", cell: (acl) => acl.operation },
  { head: "Resource", cell: resourceOf },
  { head: "Host", cell: (acl) => acl.host },
];

/** principalOf adds the prefix User: to a bare name. */
const principalOf = (typed = "") => (typed.includes(":") ? typed.trim() : `User:${typed.trim()}`);

export function ACLs() {
  const { principal, sort } = route.value.query;
  const asked = useDocument<view.ACLs>(address(view.PathACLs, [], { ...listQuery(), principal }));
  const remove = (acl: view.ACL) => (
    <FormDialog
      title="Remove an ACL"
      wide
      submit="Remove"
      danger
      act={() => call<view.Done>("DELETE", view.PathACLs, { body: { acls: [acl] } })}
    >
      <Table label="ACL to remove" rows={[acl]} columns={aclColumns} />
    </FormDialog>
  );
  return (
    <>
      <Search label="Find an ACL">
        <Choice
          label="Sort order"
          options={{ "": "By principal", resource: "By resource" }}
          value={sort ?? ""}
          onValue={(by) => go(here({ sort: by, page: undefined }), "replaceState")}
        />
        {principal && (
          <span>
            Showing only {visible(principal)}. <a href={here({ principal: undefined })}>Show all</a>
          </span>
        )}
        {asked.data && (
          <Act may={asked.data.alter} kind="primary" onClick={opens(<NewACL principal={principal} />)}>
            Add ACL
          </Act>
        )}
      </Search>
      <Loaded asked={asked}>
        {({ acls, page, alter, authorizer, super_users }) => (
          <>
            {!authorizer && (
              <Note tone="warning">
                ACLs are not enforced, so all operations are allowed. Set <code>authorizer.class.name</code> to enable
                them.
              </Note>
            )}
            <Table
              label="ACLs"
              rows={acls}
              page={page}
              empty="There are no ACLs."
              columns={[
                ...aclColumns,
                {
                  head: "Remove",
                  kind: "buttons",
                  cell: (acl) => (
                    <Act may={alter} kind="small" onClick={opens(remove(acl))}>
                      Remove
                    </Act>
                  ),
                },
              ]}
            />
            {super_users.length > 0 && (
              <p class="soft">ACLs do not apply to the super users: {super_users.join(", ")}.</p>
            )}
          </>
        )}
      </Loaded>
    </>
  );
}

function NewACL({ principal }: { principal?: string }) {
  const [type, setType] = useState("TOPIC");
  const offered = [...operations[type]!, "ALL"];
  const act = (form: Values) => {
    const body: view.ACLChange = {
      acls: offered
        .filter((operation) => form[operation])
        .map((operation) => ({
          principal: principalOf(form.principal),
          host: form.host || "*",
          permission: form.permission!,
          operation,
          resource_type: type,
          pattern: form.pattern ?? "LITERAL",
          resource: form.resource ?? "",
        })),
    };
    if (body.acls.length === 0) throw new Error("Select at least one operation.");
    return call<view.Done>("POST", view.PathACLs, { body });
  };
  return (
    <FormDialog title="Add ACLs" submit="Add" act={act}>
      <div class="row">
        <Field label="Principal" name="principal" required value={principal} placeholder="User:alice" />
        <Field label="Permission" name="permission" options={["ALLOW", "DENY"]} />
        <Field label="Host" name="host" placeholder="any" />
      </div>
      <div class="row">
        <Field label="Resource type" name="type" options={Object.keys(operations)} value={type} onValue={setType} />
        {type !== "CLUSTER" && <Field label="Resource" name="resource" required placeholder="a name, or *" />}
        {type !== "CLUSTER" && (
          <Field
            label="Pattern type"
            name="pattern"
            options={[
              ["LITERAL", "literal"],
              ["PREFIXED", "prefixed"],
            ]}
          />
        )}
      </div>
      <fieldset key={type} class="switches">
        <legend>Operations</legend>
        {offered.map((operation) => (
          <Check label={operation} name={operation} />
        ))}
      </fieldset>
    </FormDialog>
  );
}

/** MayThey answers "may X do Y on Z?" with the rule that decides. */
export function MayThey() {
  const [type, setType] = useState("TOPIC");
  const [question, setQuestion] = useState<Values>();
  const [round, setRound] = useState(0);
  const ask = (form: Values) => {
    setQuestion({ ...form, principal: principalOf(form.principal) });
    setRound(round + 1); // the answer to the same question may have changed
  };
  return (
    <>
      <form
        class="card row"
        onInput={() => setQuestion(undefined)}
        onSubmit={(event) => (event.preventDefault(), ask(valuesOf(event.currentTarget)))}
      >
        <Field label="Principal" name="principal" required placeholder="User:alice" search />
        <Field label="Operation" name="operation" options={operations[type]} />
        <Field
          label="Resource type"
          name="resource_type"
          options={Object.keys(operations)}
          value={type}
          onValue={setType}
        />
        {type !== "CLUSTER" && <Field label="Resource name" name="resource" required />}
        <Field label="Host" name="host" placeholder="optional" />
        <button class="primary">Check</button>
      </form>
      <div aria-live="polite">{question && <Decision key={round} question={question} />}</div>
    </>
  );
}

function Decision({ question }: { question: Values }) {
  const asked = useDocument<view.ACLDecision>(address(view.PathACLCheck, [], question));
  return (
    <Loaded asked={asked}>
      {({ allowed, reason, rule }) => (
        <>
          <Note tone={allowed ? "good" : "warning"}>
            <strong>{allowed ? "Allowed." : "Denied."}</strong> <Prose text={reason} />
          </Note>
          {rule && <Table label="Deciding ACL" rows={[rule]} columns={aclColumns} />}
        </>
      )}
    </Loaded>
  );
}
