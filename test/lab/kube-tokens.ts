import { randomBytes } from "node:crypto";
import type { Clock } from "#events";
import type { KubeObject } from "./kube-objects.ts";
import { status } from "./kube-resources.ts";
import type { KubeStore } from "./kube-store.ts";

/** The tokens of service accounts. https://kubernetes.io/docs/reference/kubernetes-api/authentication-resources/token-request-v1/ */
export interface KubeTokens {
  issue(account: KubeObject, request: unknown): { code: number; body: unknown };
  /** `undefined` for a token that is unknown or has expired, or whose account was deleted. */
  accountOf(token: string): { name: string; namespace: string } | undefined;
}

const encoded = (part: object): string => Buffer.from(JSON.stringify(part)).toString("base64url");

export function createKubeTokens(store: KubeStore, clock: Clock, maxSeconds = Number.POSITIVE_INFINITY): KubeTokens {
  const issued = new Map<string, { name: string; namespace: string; uid: string | undefined; exp: number }>();
  return {
    issue({ metadata: { name, namespace = "default", uid } }, request) {
      const asked = (request as { spec?: { expirationSeconds?: number } }).spec?.expirationSeconds ?? 3600;
      if (asked < 600) return { code: 422, body: status(422, "Invalid", "may not specify a duration less than 10 minutes") };
      const expirationSeconds = Math.min(asked, maxSeconds);
      const exp = Math.floor(clock.now() / 1000) + expirationSeconds;
      const claims = { sub: `system:serviceaccount:${namespace}:${name}`, exp };
      const token = `${encoded({ alg: "RS256" })}.${encoded(claims)}.${randomBytes(16).toString("base64url")}`;
      issued.set(token, { name, namespace, uid, exp });
      const granted = { token, expirationTimestamp: new Date(exp * 1000).toISOString().replace(".000", "") };
      return {
        code: 201,
        body: { apiVersion: "authentication.k8s.io/v1", kind: "TokenRequest", spec: { expirationSeconds }, status: granted },
      };
    },
    accountOf(token) {
      const one = issued.get(token);
      const now = one && store.get("serviceaccounts", one.name, one.namespace);
      return now && now.metadata.uid === one.uid && clock.now() < one.exp * 1000 ? one : undefined;
    },
  };
}
