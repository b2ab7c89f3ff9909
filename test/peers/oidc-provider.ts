import { generateKeyPairSync, sign } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import Provider from "oidc-provider";
import { createLabCertificate } from "#test/lab/kube-cert.ts";

export const clientSecret = "a client+secret/with:signs";

interface Faults {
  down?: boolean;
  /** Claims that replace those of the ID token, which is signed again. */
  idToken?: object;
  keepsSignature?: boolean;
  userInfo?: object;
  discovery?: object;
  /** Like Keycloak, rejects a scope that discovery lists. */
  rejectedScope?: string;
}

/** Starts oidc-provider over TLS at `localhost`, which is another site than 127.0.0.1. Its login page has a link for each account. */
export async function startProvider(redirectUri: string, accounts: Record<string, object> = {}) {
  const { ca, cert, key } = createLabCertificate("provider");
  const server = createServer({ cert, key });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const issuer = `https://localhost:${(server.address() as AddressInfo).port}`;
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const provider = new Provider(issuer, {
    clients: [{ client_id: "lightsout", client_secret: clientSecret, redirect_uris: [redirectUri, `${issuer}/other`] }],
    jwks: { keys: [privateKey.export({ format: "jwk" })] },
    cookies: { keys: ["only for tests"] },
    claims: { profile: ["preferred_username"], groups: ["groups"] },
    pkce: { required: () => true },
    ttl: { AccessToken: 300, Grant: 300, IdToken: 300, Interaction: 300, Session: 300 },
    // The built-in pages load fonts from the internet.
    features: { devInteractions: { enabled: false } },
    renderError: (context, { error }) => Object.assign(context, { body: error }),
    findAccount: (_, sub: string) => ({ accountId: sub, claims: () => ({ sub, ...accounts[sub] }) }),
  });
  const state = { faults: {} as Faults };

  function altered(token: string): string {
    const [header, payload = "", signature] = token.split(".");
    const claims = { ...JSON.parse(Buffer.from(payload, "base64url").toString()), ...state.faults.idToken };
    const signed = `${header}.${Buffer.from(JSON.stringify(claims)).toString("base64url")}`;
    return `${signed}.${state.faults.keepsSignature ? signature : sign("sha256", Buffer.from(signed), privateKey).toString("base64url")}`;
  }

  async function logIn(context): Promise<void> {
    const accountId = context.query.as;
    context.body = Object.keys(accounts)
      .map((sub) => `<a href="?as=${sub}">${sub}</a>`)
      .join(" ");
    if (!accountId) return;
    const grant = new provider.Grant({ accountId, clientId: "lightsout" });
    grant.addOIDCScope("openid profile groups");
    const result = { login: { accountId }, consent: { grantId: await grant.save() } };
    context.redirect(await provider.interactionResult(context.req, context.res, result));
  }

  provider.use(async (context, next) => {
    if (state.faults.down) return Object.assign(context, { status: 503 });
    if (context.path.startsWith("/interaction/")) return logIn(context);
    const { scope, state: sent } = context.query;
    if (context.path === "/auth" && scope?.split(" ").includes(state.faults.rejectedScope))
      return context.redirect(`${redirectUri}?${new URLSearchParams({ error: "invalid_scope", state: sent, iss: issuer })}`);
    await next();
    if (context.body?.id_token) context.body.id_token = altered(context.body.id_token);
    if (context.path === "/me") Object.assign(context.body, state.faults.userInfo);
    if (context.path.startsWith("/.well-known/")) Object.assign(context.body, state.faults.discovery);
  });
  server.on("request", provider.callback());
  return Object.assign(state, { issuer, ca, close: () => server.close().closeAllConnections() });
}
