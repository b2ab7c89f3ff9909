import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { call, findSession, me, messageOf, useRead } from "../api.ts";
import { html, problem, say, type View } from "../parts/marks.ts";
import { replaceAddress, route } from "../route.ts";
import { notice } from "../sending.ts";

const failure = signal<string>();
/** A login link often opens in another tab, so the wanted address is kept where that tab finds it. */
const wantedKey = "lightsout-wanted";
const codeIn = (text: string) => /#login=([\w-]+)/.exec(text)?.[1];

async function logIn(proof: { code: string } | { token: string } | { query: string }): Promise<void> {
  try {
    const answer = await call<NonNullable<typeof me.value> | { url: string }>([
      "POST",
      "query" in proof ? "sign-on/finish" : "v1/session",
      proof,
    ]);
    // The provider has rejected a scope, so the login is repeated without it.
    if ("url" in answer) return location.assign(answer.url);
    me.value = answer;
    failure.value = undefined;
    localStorage.removeItem(wantedKey);
  } catch (error) {
    failure.value = messageOf(error);
    // An earlier use of the same link may have logged this browser in.
    await findSession();
  }
}

/** Uses the code of a login link or of a single sign-on, if the address has one. It is removed from the browser's history first. */
export async function logInByLink(): Promise<void> {
  const code = codeIn(location.hash);
  const query = /^#sign-on=(.*)/.exec(location.hash)?.[1];
  const proof = query ? { query } : code && { code };
  if (!proof) return;
  replaceAddress(localStorage.getItem(wantedKey) ?? "#/");
  await logIn(proof);
}

async function startSignOn(): Promise<void> {
  failure.value = undefined;
  try {
    location.assign((await call<{ url: string }>(["POST", "sign-on/start"])).url);
  } catch (error) {
    failure.value = messageOf(error);
  }
}

/** The provider returns to `url`, so a login that starts at another origin would lose its cookie. */
const signOnOffer = (url: string): View =>
  new URL(url).origin === location.origin
    ? html`<button class="btn-ink btn-big" onClick=${startSignOn}>Log in with single sign-on</button>`
    : html`<a class="to" href=${`${url}/${location.hash}`}>For single sign-on, open ${url}</a>`;

/** Ends this browser's session. */
export async function logOut(): Promise<void> {
  try {
    await call(["DELETE", "v1/session"]);
    me.value = null;
  } catch (error) {
    notice.value = `You are still logged in. ${messageOf(error)}`;
  }
}

/** The page of somebody who is not logged in. */
export function Login(): View {
  useEffect(() => {
    if (location.hash.startsWith("#/")) localStorage.setItem(wantedKey, location.hash);
    addEventListener("focus", findSession);
    return () => removeEventListener("focus", findSession);
  }, [route.value]);
  const signOnUrl = useRead<{ url?: string }>("sign-on").data?.url;
  const submit = (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault();
    const token = String(new FormData(event.currentTarget).get("token")).trim();
    const code = codeIn(token);
    void logIn(code ? { code } : { token });
  };
  return html`<main class="login">
    ${say("now", "Log in to Lightsout")}
    ${signOnUrl && html`<p class="sign-on">${signOnOffer(signOnUrl)}</p>`}
    <p class="quiet">${signOnUrl ? "Or run" : "Run"} this where the CLI is logged in. Then open the link, or scan the QR code with your phone.</p>
    <pre>lightsout login --browser</pre>
    <form onSubmit=${submit}>
      <label>Or paste that link, or a token<input name="token" type="password" autocomplete="current-password" required /></label>
      ${problem(failure.value)}
      <button class=${signOnUrl ? "btn-big" : "btn-ink btn-big"}>Log in</button>
    </form>
  </main>`;
}
