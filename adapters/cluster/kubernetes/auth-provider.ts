import { request } from "undici";
import { z } from "zod";
import { jsonOf, LightsoutError, readAll } from "#events";
import { createAgent } from "../../http-client.ts";
import { expiryOfToken, type KubeContext, readNamedFile } from "./kubeconfig.ts";

type Settings = Readonly<Record<string, string | null | undefined>>;

/** A token, and when it has to be asked for again. */
interface Provided {
  readonly token: string;
  readonly expirationTimestamp: string | null;
}

const discovery = z.object({ token_endpoint: z.url({ protocol: /^https$/ }) });
const renewal = z.object({ id_token: z.string().min(1), refresh_token: z.string().optional() });

const timeoutMs = 30_000;
const maxBytes = 1024 * 1024;
/** A token must still be valid when it reaches the API. */
const marginMs = 10_000;

/**
 * Returns the token of a kubeconfig's `auth-provider`. An `id-token` that has expired is renewed with the `refresh-token`, as in OpenID
 * Connect Core, section 12. New tokens are only kept in memory.
 */
export function createAuthProvider(context: KubeContext, closed: AbortSignal): () => Promise<Provided> {
  let settings: Settings = context.user["auth-provider"]?.config ?? {};
  const present = (): Provided => {
    const token = settings["id-token"] || settings["access-token"] || "";
    const due = new Date(expiryOfToken(token) - marginMs);
    return { token, expirationTimestamp: Number.isNaN(due.getTime()) ? null : due.toISOString() };
  };
  return async () => {
    const { expirationTimestamp, token } = present();
    const isSpent = token === "" || Date.parse(expirationTimestamp ?? "") <= Date.now();
    if (isSpent && settings["refresh-token"] && settings["idp-issuer-url"]) settings = await renewed(settings, context, closed);
    return present();
  };
}

async function renewed(settings: Settings, context: KubeContext, closed: AbortSignal): Promise<Settings> {
  const { "idp-certificate-authority": file, "idp-certificate-authority-data": data, "client-secret": secret } = settings;
  const issuer = String(settings["idp-issuer-url"]).replace(/\/$/, "");
  const failed = (why: string): LightsoutError =>
    new LightsoutError("LO_CONFIG", `the kubeconfig's id-token has expired, and ${issuer} has not renewed it: ${why}`, {
      hint: "Log in again, or create a service account: lightsout init --cluster",
    });
  if (!issuer.startsWith("https://")) throw failed("it has no TLS");
  const ca = data ? Buffer.from(data, "base64").toString("utf8") : file ? readNamedFile(context, file, "certificate") : undefined;
  const dispatcher = createAgent({ connect: { ...(ca !== undefined && { ca }) } });
  const signal = AbortSignal.any([closed, AbortSignal.timeout(timeoutMs)]);
  const ask = async <Answer>(url: string, schema: z.ZodType<Answer>, form?: Record<string, string>): Promise<Answer> => {
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    const post = form && { method: "POST" as const, headers, body: new URLSearchParams(form).toString() };
    const { body, statusCode } = await request(url, { dispatcher, signal, ...post }).catch((error: NodeJS.ErrnoException) => {
      throw failed(`no answer (${error.code ?? error.name})`);
    });
    // The answer may hold secrets, so the error quotes none of it.
    const answer = schema.safeParse(jsonOf(String(await readAll(maxBytes, body)))).data;
    if (statusCode !== 200 || !answer) throw failed(statusCode === 200 ? "its response is not valid OpenID Connect" : `HTTP ${statusCode}`);
    return answer;
  };
  try {
    const { token_endpoint: endpoint } = await ask(`${issuer}/.well-known/openid-configuration`, discovery);
    const before = String(settings["refresh-token"]);
    const client = { client_id: settings["client-id"] ?? "", ...(secret && { client_secret: secret }) };
    const answer = await ask(endpoint, renewal, { grant_type: "refresh_token", refresh_token: before, ...client });
    return { ...settings, "id-token": answer.id_token, "refresh-token": answer.refresh_token ?? before };
  } finally {
    await dispatcher.destroy();
  }
}
