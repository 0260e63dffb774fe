// The layout shared by all screens, and the routing from URLs to screens.
import { render } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import { askWhoCalls, call, reason, revision, session } from "./api";
import { opened } from "./parts/dialog";
import { Choice } from "./parts/form";
import { Empty, Loaded, Note, Screen, tell, titles, told } from "./parts/screen";
import { Prose, utc } from "./parts/text";
import { href, route } from "./route";
import { Access } from "./screens/access";
import { Group } from "./screens/group";
import { Groups } from "./screens/groups";
import { History } from "./screens/history";
import { TopicHistory } from "./screens/history_topic";
import { Link, Links } from "./screens/links";
import { Login } from "./screens/login";
import { Overview } from "./screens/overview";
import { Restore } from "./screens/restore";
import { Schemas, Subject } from "./screens/schemas";
import { Topic } from "./screens/topic";
import { Topics } from "./screens/topics";
import { PathSession } from "./view";
import "./style/base.css";
import "./style/controls.css";
import "./style/frame.css";
import "./style/table.css";
import "./style/parts.css";
import "./style/screens.css";
import "./style/messages.css";
import "./style/schemas.css";

function Chosen() {
  const [screen = "overview", name, tab] = route.value.path;
  const [error] = useErrorBoundary((cause) => console.error(cause));
  if (error) return <Note tone="bad">This screen failed: {reason(error)}. Reload the page.</Note>;
  switch (screen) {
    case "overview":
      return <Overview />;
    case "topics":
      return name ? <Topic name={name} tab={tab} /> : <Topics />;
    case "groups":
      return name ? <Group name={name} /> : <Groups />;
    case "schemas":
      return name ? <Subject name={name} /> : <Schemas />;
    case "history":
      return name ? <TopicHistory name={name} /> : <History />;
    case "links":
      return name ? <Link name={name} /> : <Links />;
    case "restore":
      return <Restore />;
    case "access":
      return <Access tab={name} />;
  }
  return (
    <Screen title="Page not found">
      <Empty>
        Check the address, or go to the <a href="#/">overview</a>.
      </Empty>
    </Screen>
  );
}

function Bar({ inside }: { inside: boolean }) {
  const chosen = route.value.path[0] ?? "overview";
  const who = session.value;
  const logOut = () =>
    call("DELETE", PathSession)
      .then(askWhoCalls)
      .catch((error) => tell(reason(error)));
  return (
    <header>
      <a class="brand" href="#/">
        <svg viewBox="0 0 24 24" aria-hidden="true">
          <path d="M10 5h4M6.5 12h11M3 19h18" />
        </svg>
        firn
      </a>
      {inside && (
        <nav aria-label="Screens">
          {Object.entries(titles).map(([part, title], i) => (
            <a href={href(i ? [part] : [])} aria-current={part === chosen ? "page" : undefined}>
              {title}
            </a>
          ))}
        </nav>
      )}
      <div class="buttons">
        {inside && who?.by !== "none" && <span class="who">{who?.principal}</span>}
        {who?.by === "session" && (
          <button class="small" onClick={logOut}>
            Log out
          </button>
        )}
        <Choice
          label="Time zone"
          options={{ local: "Local", utc: "UTC" }}
          value={utc.value ? "utc" : "local"}
          onValue={(zone) => (utc.value = zone === "utc")}
        />
      </div>
    </header>
  );
}

function Console() {
  const [error, setError] = useState<string>();
  const main = useRef<HTMLElement>(null);
  const who = session.value;
  useEffect(
    () =>
      void (
        who ||
        askWhoCalls().then(
          () => setError(undefined),
          (e) => setError(reason(e)),
        )
      ),
    [revision.value],
  );

  // Navigation resets focus and scroll position, as a page load does. Switching tabs within a screen does not.
  const { path } = route.value;
  const place = JSON.stringify([who?.principal, path.slice(0, path[0] === "access" ? 1 : 2)]);
  useLayoutEffect(() => tell(""), [who?.principal]);
  useLayoutEffect(() => {
    opened.value = undefined;
    if (who && !who.needs_login) main.current!.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [place]);
  return (
    <>
      <button class="skip" onClick={() => main.current!.focus()}>
        Skip to content
      </button>
      <Bar inside={who?.needs_login === false} />
      <main ref={main} tabIndex={-1}>
        {who?.read_only && (
          <Note>
            <strong>Read-only.</strong> <Prose text={who.read_only} />
          </Note>
        )}
        <Loaded asked={{ data: who, error }}>
          {(caller) => (caller.needs_login ? <Login obstacle={caller.no_login} /> : <Chosen key={place} />)}
        </Loaded>
        {opened.value}
        <div class="told" role="status">
          {told.value && (
            <p>
              <Prose text={told.value} />
            </p>
          )}
        </div>
      </main>
    </>
  );
}

addEventListener("keydown", (event) => {
  const typing = (event.target as Element).matches("textarea, select, input:not([type=radio], [type=checkbox])");
  const search = document.querySelector<HTMLInputElement>("[data-search]");
  if (event.key === "/" && search && !typing && !event.ctrlKey && !event.metaKey) {
    event.preventDefault();
    search.focus();
    search.select();
  }
});

render(<Console />, document.getElementById("console")!);
