import { parse, serialize } from "hono/utils/cookie";
import { type Clock, encodeToken, startPolling } from "#events";
import { ProblemError } from "./problem.ts";
import { lifetimeMs } from "./sessions.ts";

/** A cookie of one request: its session, or a single sign-on in progress. */
export interface Cookie {
  /** `undefined` if the request has no such cookie. */
  readonly secret: string | undefined;
  /** The `Set-Cookie` header that stores a secret, or without one removes the cookie. */
  header(secret?: string, maxAgeMs?: number): string;
}

/**
 * Reads the cookie. Its name includes the site, because browsers do not keep the ports of a host apart. Over TLS it has the prefix
 * `__Host-`, so that no other host of the domain can replace it.
 */
export function cookieOf({ headers, url }: Pick<Request, "headers" | "url">, site: string, prefix = "lightsout"): Cookie {
  const plain = `${prefix}-${encodeToken(site).replaceAll("=", "")}`;
  const sent = parse(headers.get("cookie") ?? "");
  return {
    secret: sent[`__Host-${plain}`] || sent[plain] || undefined,
    header(secret, maxAgeMs = lifetimeMs.session) {
      // Behind a proxy, only the browser's Origin shows that it uses TLS.
      const secure = (headers.get("origin") ?? url).startsWith("https:");
      const maxAge = secret === undefined ? 0 : maxAgeMs / 1000;
      return serialize(secure ? `__Host-${plain}` : plain, secret ?? "", { path: "/", httpOnly: true, sameSite: "Strict", secure, maxAge });
    },
  };
}

/**
 * Throws `LO_HTTP_ORIGIN` unless Lightsout's own page has sent the request. `SameSite` is not enough: it also admits the other hosts of the
 * domain and the other ports of the host.
 *
 * @param publicUrl `http.url`, for a proxy that changes the `Host`
 */
export function requireSameOrigin({ headers, url }: Request, publicUrl: string | undefined): void {
  const [site, origin] = [headers.get("sec-fetch-site"), headers.get("origin")];
  // Browsers send Sec-Fetch-Site only over TLS and to loopback.
  const own = [url, publicUrl].flatMap((one) => (one === undefined ? [] : new URL(one).origin));
  if (site === null ? own.includes(origin ?? "") : site === "same-origin") return;
  throw new ProblemError(
    403,
    "LO_HTTP_ORIGIN",
    `Only Lightsout's own page may use a browser's login; the Origin is ${origin ?? "missing"}`,
    {
      hint: "Programs must send a token. If Lightsout is behind a proxy, set http.url to the proxy's address",
    },
  );
}

/** Ends a stream when `isValid` returns false. It continues while `isValid` throws, so that a page can show that the store is down. */
export function streamWhile(reply: Response, isValid: () => Promise<boolean>, clock: Clock, everyMs: number): Response {
  const reader = reply.body?.getReader();
  if (!reader) return reply;
  const check = async () => {
    if (!(await isValid())) await reader.cancel();
  };
  const stop = startPolling(
    clock,
    () => check().catch(() => undefined),
    () => everyMs,
  );
  void reader.closed.then(stop, stop);
  const body = new ReadableStream({
    async pull(controller) {
      const { done, value } = await reader.read();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: () => reader.cancel(),
  });
  return new Response(body, reply);
}
