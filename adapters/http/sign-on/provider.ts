// The only file that imports openid-client. Import it dynamically, so that a site without single sign-on never loads the library.

import { createHmac } from "node:crypto";
import * as oidc from "openid-client";
import { fetch, type RequestInit } from "undici";
import { cut, harmless, isObject, messageOf } from "#events";
import { isConfidential } from "../../chat/keys.ts";
import { createAgent } from "../../http-client.ts";
import { ProblemError } from "../problem.ts";
import type { Identity } from "./identity.ts";
import type { SignOnSettings } from "./settings.ts";

/** One login in progress. Only the browser keeps the secret, so any Lightsout instance can finish the login. */
export interface Attempt {
  readonly secret: string;
  readonly redirectUri: string;
  /** The provider has rejected the scope `groups` in an earlier attempt. */
  readonly withoutGroups?: boolean;
}

/** An OpenID Connect provider that has answered discovery. Its methods throw `ProblemError`. */
export interface Provider {
  authorizationUrl(attempt: Attempt): Promise<string>;
  /**
   * Verifies the query with which the browser has returned, and redeems its code. No token is kept. Returns `undefined` if the login must
   * be repeated `withoutGroups`.
   */
  identify(attempt: Attempt, query: string): Promise<Identity | undefined>;
  /** Throws if the provider rejects the client's id or secret. */
  checkClient(redirectUri: string): Promise<void>;
}

/** A login makes at most four requests, which must fit into the API's 30 seconds. */
const timeoutSeconds = 7;

const derive = ({ secret }: Attempt, purpose: "state" | "nonce" | "verifier"): string =>
  createHmac("sha256", secret).update(purpose).digest("base64url");

/** Reads the provider's discovery document. Throws `ProblemError`. */
export async function discover(settings: SignOnSettings, signal?: AbortSignal): Promise<Provider> {
  const fail = (error: unknown): never => {
    throw explainFailure(error, settings);
  };
  const issuer = new URL(settings.issuer);
  const auth = (settings.clientAuth === "post" ? oidc.ClientSecretPost : oidc.ClientSecretBasic)(settings.clientSecret.reveal());
  const options = {
    timeout: timeoutSeconds,
    execute: issuer.protocol === "http:" ? [oidc.allowInsecureRequests] : [],
    [oidc.customFetch]: createFetch(settings, signal),
  };
  const client = await oidc.discovery(issuer, settings.clientId, undefined, auth, options).catch(fail);
  // A provider without a key pair signs with the client secret. TLS then vouches for the token (OpenID Connect Core, 3.1.3.7).
  const algorithms = textsOf(client.serverMetadata().id_token_signing_alg_values_supported ?? "RS256");
  if (!algorithms.every((name) => name.startsWith("HS"))) oidc.enableNonRepudiationChecks(client);
  return {
    authorizationUrl: (attempt) => authorizationUrl(client, settings, attempt).catch(fail),
    identify: (attempt, query) =>
      identify(client, settings, attempt, query).catch((error: unknown) =>
        isScopeRejected(error) && guessesGroups(client, settings, attempt) ? undefined : fail(error),
      ),
    async checkClient(redirectUri) {
      // A provider authenticates the client before it rejects the code.
      const grant = { code: "lightsout-doctor", redirect_uri: redirectUri, code_verifier: oidc.randomPKCECodeVerifier() };
      await oidc.genericGrantRequest(client, "authorization_code", grant).catch((error: unknown) => {
        if (isClientRejected(error) || !(error instanceof oidc.ResponseBodyError)) fail(error);
      });
    },
  };
}

function createFetch({ ca }: SignOnSettings, stop: AbortSignal | undefined): oidc.CustomFetch {
  const connections = { pipelining: 0, maxResponseSize: 2 ** 20, ...(ca && { connect: { ca: ca.reveal() } }) };
  return async (url, options) => {
    if (!isConfidential(new URL(url))) throw new Error(`${url} does not use https`);
    const signal = AbortSignal.any([options.signal ?? [], stop ?? []].flat());
    const reply = await fetch(url, { ...(options as RequestInit), dispatcher: createAgent(connections, signal), signal });
    // The library classifies failures by the global Response, which is not undici's.
    return new Response((await reply.text()) || null, { status: reply.status, headers: [...reply.headers] });
  };
}

/** Discovery lists the scopes of all clients. Keycloak rejects those that this client lacks, so `groups` is only a guess. */
const guessesGroups = (client: oidc.Configuration, { scopes }: SignOnSettings, { withoutGroups }: Attempt): boolean =>
  !scopes && !withoutGroups && textsOf(client.serverMetadata().scopes_supported).includes("groups");

async function authorizationUrl(client: oidc.Configuration, settings: SignOnSettings, attempt: Attempt): Promise<string> {
  const usual = guessesGroups(client, settings, attempt) ? ["profile", "groups"] : ["profile"];
  return oidc.buildAuthorizationUrl(client, {
    redirect_uri: attempt.redirectUri,
    scope: [...new Set(["openid", ...(settings.scopes ?? usual)])].join(" "),
    state: derive(attempt, "state"),
    nonce: derive(attempt, "nonce"),
    code_challenge: await oidc.calculatePKCECodeChallenge(derive(attempt, "verifier")),
    code_challenge_method: "S256",
  }).href;
}

async function identify(client: oidc.Configuration, settings: SignOnSettings, attempt: Attempt, query: string): Promise<Identity> {
  const returned = new URL(attempt.redirectUri);
  returned.search = query;
  const tokens = await oidc.authorizationCodeGrant(client, returned, {
    expectedState: derive(attempt, "state"),
    expectedNonce: derive(attempt, "nonce"),
    pkceCodeVerifier: derive(attempt, "verifier"),
  });
  const idToken = tokens.claims();
  if (!idToken?.sub || idToken.sub.length > 255) throw new Error("the ID token has no valid subject");
  // Authelia sends groups only in UserInfo.
  const needsUserInfo = idToken[settings.groupsClaim] === undefined && client.serverMetadata().userinfo_endpoint !== undefined;
  const userInfo = needsUserInfo ? await oidc.fetchUserInfo(client, tokens.access_token, idToken.sub) : {};
  const claims: Readonly<Record<string, unknown>> = { ...userInfo, ...idToken };
  const [username = idToken.sub] = textsOf([claims.preferred_username, claims.name, claims.email]);
  return { issuer: settings.issuer, subject: idToken.sub, username: cut(username, 40), groups: textsOf(claims[settings.groupsClaim]) };
}

/** Some providers send a list of one as a string. */
const textsOf = (claim: unknown): string[] => [claim].flat().filter((one): one is string => typeof one === "string" && one !== "");

const isClientRejected = (error: unknown): boolean =>
  error instanceof oidc.ResponseBodyError
    ? ["invalid_client", "unauthorized_client"].includes(error.error)
    : error instanceof oidc.WWWAuthenticateChallengeError && error.cause.some(({ scheme }) => scheme === "basic");

const isScopeRejected = (error: unknown): boolean => error instanceof oidc.AuthorizationResponseError && error.error === "invalid_scope";

function explainFailure(error: unknown, { clientId, clientSecret, issuer }: SignOnSettings): ProblemError {
  const problem = (reason: string, hint: string): ProblemError => {
    const shown = cut(harmless(reason.replaceAll(clientSecret.reveal(), "(hidden)")), 300);
    return new ProblemError(502, "LO_SIGN_ON", `Single sign-on with ${issuer} failed: ${shown}`, { hint });
  };
  if (isClientRejected(error))
    return problem(`the provider rejects the client ${clientId}`, "Check clientId, clientSecret and clientAuth in http.signOn");
  if (error instanceof oidc.ResponseBodyError || error instanceof oidc.AuthorizationResponseError) {
    const hint = isScopeRejected(error)
      ? `Allow these scopes for the client ${clientId} at the provider, or list only allowed ones in http.signOn.scopes`
      : "Try again, or check the provider's log";
    return problem(textsOf([error.error, error.error_description]).join(": "), hint);
  }
  const cause = error instanceof Error ? error.cause : undefined;
  if (isObject(cause) && cause.attribute === "issuer" && isObject(cause.body))
    return problem(`the provider's issuer is ${String(cause.body.issuer)}`, "Set http.signOn.issuer to exactly that value");
  const retry = "Try again, and check the provider. Tokens and login links work without it";
  if (cause instanceof Response)
    return problem(`unexpected response (HTTP ${cause.status})`, cause.status >= 500 ? retry : "Check http.signOn.issuer");
  // The library's own message is general. Its cause names the claim or the network error.
  const code = cause instanceof Error && "code" in cause ? String(cause.code) : "";
  const reason = messageOf(cause instanceof Error ? cause : error) || code;
  if (/CERT|LEAF/.test(code)) return problem(reason, "Check the provider's certificate. For a private authority, set http.signOn.ca");
  return problem(reason, retry);
}
