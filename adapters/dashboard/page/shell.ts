import { h } from "preact";
import { me } from "./api.ts";
import { openFind, openKeys } from "./keys.ts";
import { board, mayAct, now, refusal, silentMs, stale } from "./live.ts";
import { freeze } from "./orders.ts";
import { dialog } from "./parts/dialog.ts";
import { freezeTexts } from "./parts/freeze.ts";
import { html, lamps, type Mark, mark, type View } from "./parts/marks.ts";
import { openOrder } from "./parts/order.ts";
import { dueQuestions } from "./parts/question.ts";
import { route, toRun, views } from "./route.ts";
import { notice, series } from "./sending.ts";
import { logOut } from "./views/login.ts";
import { clock, span } from "./words.ts";

/** What surrounds every view. On a phone, the navigation and Freeze are at the bottom. */
export function shell(content: View): View {
  const { frozen, site } = board.value ?? {};
  const questions = dueQuestions(board.value);
  const asks = questions.length > 0 && html`<span class="n">${questions.length}<span class="hide"> pending</span></span>`;
  const links = views.map(
    ({ mark: is, name, view }) => html`<a href="#/${view}" aria-current=${view === route.value.view ? "page" : undefined}>
    ${mark(is)}${name}${view === "" && asks}
  </a>`,
  );
  const freezing = (label: string) =>
    mayAct.value &&
    html`<button data-freeze disabled=${Boolean(frozen)} onClick=${() => openOrder(freeze)}>
      ${mark("freeze")}${frozen ? "Frozen" : label}
    </button>`;
  return html`<header>
      <div class="top">
        <a class="brand" href="#/">${lamps(["on", "on", "on", "off"], false)}Lightsout <span>${site}</span></a>
        <nav aria-label="Views">${links}</nav>
        <button class="find" aria-label="Find a machine or run" onClick=${openFind}>
          ${mark("find")}<span>Find a machine or run</span><kbd>/</kbd>
        </button>
        ${freezing("Freeze everything")}
      </div>
      <p class="hide" aria-live="assertive">${questions[0]?.ask}</p>
    </header>
    ${h(Banners, {})}
    <main tabindex="-1">${content}</main>
    ${me.value && footer(me.value)}
    <nav class="tabs" aria-label="Views">${links}${freezing("Freeze")}</nav>
    ${dialog.value}`;
}

const footer = ({ name, role }: { name: string; role: string }) =>
  html`<footer class="small faint">
    ${name}, ${role}<button class="btn-text" onClick=${openKeys}>Shortcuts</button>
    ${role === "admin" && html`<a class="to" href="#/audit">Audit log</a>`}
    ${name !== "local" && html`<button class="btn-text" onClick=${logOut}>Log out</button>`}
  </footer>`;

const banner = (is: Mark, fact: string, more: View, button?: View) =>
  html`<p class="banner banner-${is}">${mark(is)}<span><b>${fact}</b> ${more}</span>${button}</p>`;

function connectionBanner(): View {
  const known = board.value ? `Showing data from ${clock(now.value, true)}.` : "";
  if (silentMs.value !== undefined)
    return banner(
      "fault",
      `No response from Lightsout for ${span(silentMs.value, true)}.`,
      `${known} Reconnecting. ${refusal.value ?? ""}`,
    );
  if (stale.value !== undefined) return banner("fault", "Lightsout cannot read its store.", `${known} (${stale.value})`);
  const { store } = board.value?.troubles ?? {};
  return store && banner("fault", "The store is failing.", store);
}

function seriesBanner({ run, stop, text }: NonNullable<typeof series.value>): View {
  const more = html`Keep this page open. ${run && html`<a class="to" href=${toRun(run)}>Show its run</a>`}`;
  return banner("work", text, more, html`<button onClick=${stop}>Skip the rest</button>`);
}

function Banners(): View {
  const { troubles } = board.value ?? {};
  const frozen = board.value && freezeTexts(board.value);
  const close = () => {
    notice.value = undefined;
  };
  return html`<div class="banners" role="status">
    ${connectionBanner()}
    ${troubles?.cluster && banner("unknown", "The cluster does not answer.", `This alone does not trigger a recovery. (${troubles.cluster})`)}
    ${frozen && banner("freeze", ...frozen)}
    ${series.value && seriesBanner(series.value)}
    ${notice.value && banner("look", "", notice.value, html`<button class="btn-text" onClick=${close}>Close</button>`)}
  </div>`;
}
