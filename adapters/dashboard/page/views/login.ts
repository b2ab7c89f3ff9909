import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { call, findSession, me, messageOf } from "../api.ts";
import { html, problem, say, type View } from "../parts/marks.ts";
import { replaceAddress, route } from "../route.ts";
import { notice } from "../sending.ts";

const failure = signal<string>();
/** A login link often opens in another tab, so the wanted address is kept where that tab finds it. */
const wantedKey = "lightsout-wanted";
const codeIn = (text: string) => /#login=([\w-]+)/.exec(text)?.[1];

async function logIn(proof: { code: string } | { token: string }): Promise<void> {
  try {
    me.value = await call(["POST", "v1/session", proof]);
    failure.value = undefined;
    localStorage.removeItem(wantedKey);
  } catch (error) {
    failure.value = messageOf(error);
    // An earlier use of the same link may have logged this browser in.
    await findSession();
  }
}

/** Uses the code of a login link, if the address has one. It is removed from the browser's history first. */
export async function logInByLink(): Promise<void> {
  const code = codeIn(location.hash);
  if (code === undefined) return;
  replaceAddress(localStorage.getItem(wantedKey) ?? "#/");
  await logIn({ code });
}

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
  const submit = (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault();
    const token = String(new FormData(event.currentTarget).get("token")).trim();
    const code = codeIn(token);
    void logIn(code ? { code } : { token });
  };
  return html`<main class="login">
    ${say("now", "Log in to Lightsout")}
    <p class="quiet">Run this where the command is logged in. Then open its link, or scan its code with your phone.</p>
    <pre>lightsout login --browser</pre>
    <form onSubmit=${submit}>
      <label>Or paste that link, or a token<input name="token" type="password" autocomplete="current-password" required /></label>
      ${problem(failure.value)}
      <button class="btn-ink btn-big">Log in</button>
    </form>
  </main>`;
}
