import assert from "node:assert/strict";
import { button, dialog, examineThemes, field, fill, journey, link, sees, serve, shows } from "./harness.js";

const secured = () =>
  serve(
    [
      "listeners=SASL_PLAINTEXT://127.0.0.1:0",
      "inter.broker.listener.name=SASL_PLAINTEXT",
      "sasl.enabled.mechanisms=SCRAM-SHA-512",
      "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "super.users=User:admin",
    ],
    ["--add-scram", "SCRAM-SHA-512=[name=admin,password=admin-secret]"],
  );

const logIn = (page, Name, Password) => fill(page, { Name, Password }, "Log in");

async function logOut(page) {
  await button(page, "Log out").click();
  await button(page, "Log in").waitFor();
}

journey(
  "a login leads to the address that was asked for, and lasts until its end",
  secured,
  async (page) => {
    await page.goto("#/access");
    await logIn(page, "admin", "wrong");
    await sees(page.getByRole("alert"), "check the name and the password");
    await examineThemes(page, "login");
    await logIn(page, "admin", "admin-secret");
    await shows(page, "Users", "Name", ["admin super user"]);
    await page.reload();
    await sees(page, "User:admin");
    assert.deepEqual(await page.evaluate(() => [document.cookie, Object.keys(localStorage)]), ["", ["firn.zone"]]);

    // Any request without the cookie replaces the navigation with the login form. The list of users is not polled, so
    // once it has loaded, the click causes the next request.
    await shows(page, "Users", "Name", ["admin super user"]);
    await page.context().clearCookies();
    await link(page, "Groups").click();
    await logIn(page, "admin", "admin-secret");
    await sees(page, "There are no groups");
    await logOut(page);
    await page.reload();
    await button(page, "Log in").waitFor();
  },
  { refusals: /401/ },
);

journey(
  "a user is offered what its ACLs allow, and told which right is missing",
  secured,
  async (page) => {
    await page.goto("#/topics");
    await logIn(page, "admin", "admin-secret");
    for (const Name of ["salaries", "news"]) {
      await page.goto("#/topics");
      await button(page, "Create topic").click();
      await fill(dialog(page), { Name }, "Create");
      await sees(page, "This topic has no messages.");
    }
    await link(page.getByRole("banner"), "Access").click();
    await button(page, "Add user").click();
    await fill(dialog(page), { Name: "alice", Password: "alice-secret", "Confirm password": "alice-secret" }, "Save");
    await shows(page, "Users", "Name", ["admin super user", "alice"]);
    await examineThemes(page, "users-secured");
    await link(page.getByRole("navigation"), "ACLs").click();
    await button(page, "Add ACL").click();
    for (const operation of ["READ", "WRITE"]) await field(page, operation).check();
    await fill(dialog(page), { Principal: "alice", Resource: "news" });
    await examineThemes(page, "add-acl");
    await button(page, "Add").click();
    await page.getByRole("row", { name: "WRITE" }).getByRole("button").click();
    await button(dialog(page), "Remove").click();
    await shows(page, "ACLs", "Operation", ["READ"]);
    await link(page, "Check").click();
    await fill(page, { Principal: "alice", "Resource name": "news" }, "Check");
    await shows(page, "Deciding ACL", "Principal", ["User:alice"]);
    // Another administrator adds a rule, and removes it again.
    const rule = {
      principal: "User:alice",
      host: "*",
      permission: "DENY",
      operation: "READ",
      resource_type: "TOPIC",
      pattern: "LITERAL",
      resource: "news",
    };
    for (const [method, decision] of [
      ["POST", "Denied."],
      ["DELETE", "Allowed."],
    ]) {
      await page.request.fetch("api/v1/acls", {
        method,
        headers: { "X-Requested-With": "1" },
        data: { acls: [rule] },
        failOnStatusCode: true,
      });
      await button(page, "Check").click();
      await sees(page, decision);
    }
    await link(page, "Quotas").click();
    await button(page, "Set a quota").click();
    await fill(dialog(page), { User: "alice", Limit: "1048576" }, "Save");
    await shows(page, "Quotas", "Limit per broker", ["1 MiB/s"]);
    await logOut(page);

    await page.goto("#/");
    await logIn(page, "alice", "alice-secret");
    await sees(page.getByRole("alert"), "User:alice is not authorized");
    await link(page, "topics").click();
    await shows(page, "Topics", "Name", ["news"]);
    await link(page, "news").click();
    await sees(page, "This topic has no messages.");
    for (const [name, right] of [
      ["Produce", /write/i],
      ["Delete", /delete/i],
    ]) {
      await button(page, name).press("Enter");
      assert.match(await page.getByRole("tooltip").innerText(), right);
      assert.equal(await dialog(page).count(), 0);
    }
    await examineThemes(page, "refused");
    await logOut(page);

    await page.goto("#/access/denials");
    await logIn(page, "admin", "admin-secret");
    await sees(page.getByRole("table"), "User:alice");
    await examineThemes(page, "denials-secured");
  },
  { refusals: /40[13]/ },
);

// A test opens no port beyond loopback. That such a listener says so is tested in admin.
journey(
  "a listener that changes nothing says so at the top",
  () => serve(),
  async (page) => {
    await page.route("**/api/v1/session", async (route) => {
      await route.fulfill({
        json: { ...(await (await route.fetch()).json()), read_only: "it is open to other machines" },
      });
    });
    await page.goto("#/groups");
    await sees(page.locator("main > :first-child"), "Read-only. It is open to other machines.");
  },
);
