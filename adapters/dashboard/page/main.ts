import { computed, effect, signal } from "@preact/signals";
import { h, render } from "preact";
import { useErrorBoundary } from "preact/hooks";
import type { Board } from "../../operator/port.ts";
import { me, messageOf } from "./api.ts";
import { onKey } from "./keys.ts";
import { board, follow, loadInitialState } from "./live.ts";
import { closeDialog, dialog } from "./parts/dialog.ts";
import { html, say, type View } from "./parts/marks.ts";
import { dueQuestions } from "./parts/question.ts";
import { route } from "./route.ts";
import { shell } from "./shell.ts";
import { Audit } from "./views/audit.ts";
import { Capacity } from "./views/capacity.ts";
import { Fleet } from "./views/fleet.ts";
import { Functions } from "./views/functions.ts";
import { Login, logInByLink } from "./views/login.ts";
import { Machine } from "./views/machine.ts";
import { Now } from "./views/now.ts";
import { Report } from "./views/report.ts";
import { Run } from "./views/run.ts";
import { Runs } from "./views/runs.ts";

function Content({ board }: { board: Board }): View {
  const { id, view } = route.value;
  const [error] = useErrorBoundary(reportError);
  if (error)
    return say("fault", "This view cannot be shown.", `${messageOf(error)}. The command lightsout attention shows what needs attention.`);
  if (view === "") return h(Now, { board });
  if (view === "machines") return id ? h(Machine, { board, name: id }) : h(Fleet, { board });
  if (view === "runs") return id ? h(Run, { board, id }) : h(Runs, { board });
  if (view === "functions") return h(Functions, { board });
  if (view === "audit") return h(Audit, { machine: id });
  if (view === "report") return h(Report, {});
  if (view === "capacity") return h(Capacity, { board });
  return say("unknown", "There is no such page.", html`<a class="to" href="#/">Go to Now</a>`);
}

function App(): View {
  const { id, view } = route.value;
  return me.value === null ? h(Login, {}) : shell(board.value && h(Content, { board: board.value, key: `${view}/${id}` }));
}

const visible = signal(!document.hidden);
// A browser opens only six connections to one server, so a hidden tab closes its stream.
const follows = computed(() => visible.value && me.value !== null);

document.addEventListener("visibilitychange", () => {
  visible.value = !document.hidden;
});
addEventListener("keydown", onKey);
addEventListener("hashchange", logInByLink);
// An order for one machine must not stay open above the page of another.
addEventListener("hashchange", closeDialog);

// The initial state was requested before a login by link, so it is not that person's. A slow response must not leave the page empty.
if (/^#(login|sign-on)=/.test(location.hash)) await logInByLink();
else await Promise.race([loadInitialState(), new Promise((resolve) => setTimeout(resolve, 500))]);
effect(() => {
  if (me.value === null) [board.value, dialog.value] = [undefined, undefined];
});
effect(() => {
  const { site } = board.value ?? {};
  const questions = dueQuestions(board.value);
  document.title = `${questions.length > 0 ? `(${questions.length}) ` : ""}Lightsout ${site ?? ""}`;
});
render(h(App, {}), document.body);
// The stream begins with the whole board again, which must not delay the first paint.
setTimeout(() => effect(() => (follows.value ? follow() : undefined)), board.value ? 200 : 0);
