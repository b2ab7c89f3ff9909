import type { OperatorApi } from "../../operator/port.ts";
import type { RouteSpec } from "../route.ts";
import { createSchemas } from "./json-schema.ts";
import { operationOf } from "./operation.ts";

const description = `The Lightsout API for operators and their programs.

JSON in, JSON out. \`x-role\` is the lowest role that an operation needs: \`viewer\` reads; \`operator\` also runs, holds and approves;
\`admin\` also changes trust and sees who has a token; each includes the one before, and \`nobody\` needs no token. Where no tokens are
configured only loopback is served, and there only root and the user that runs Lightsout may change anything. A browser sends
the cookie of \`POST /v1/session\` instead of a token.

Every error is \`application/problem+json\` (RFC 9457) with \`status\`, a stable \`code\`, \`detail\` and, where there is one, \`hint\`: the
next thing to do. An unknown path returns 404 \`LO_HTTP_PATH\`, and an unsupported method returns 405
\`LO_HTTP_METHOD\` and \`Allow\`; GET routes also accept HEAD. A 500 \`LO_HTTP_INTERNAL\` is a bug in Lightsout.

When served by a running instance, this document also includes the events of your own functions.`;

const tags = {
  events: "send events, and list dead letters",
  runs: "function runs and their approval requests",
  machines: "machines, and their declared configuration",
  fleet: "settings for many machines: freeze, holds, trust",
  access: "who may use this API",
  boot: "network boot and snapshots",
  health: "for probes and monitors, and this document",
} as const satisfies Record<RouteSpec["tag"], string>;

/** The API as an OpenAPI 3.1 document, built from the declared routes and the events that can be sent. */
export function createDocument(specs: readonly RouteSpec[], about: Pick<OperatorApi, "version" | "events">): object {
  const schemas = createSchemas();
  const paths: Record<string, Record<string, object>> = {};
  for (const spec of specs) {
    const path = spec.path.replace(/:(\w+)/g, "{$1}");
    paths[path] = { ...paths[path], [spec.method.toLowerCase()]: operationOf(spec, about.events, schemas) };
  }
  return {
    openapi: "3.1.0",
    info: { title: "Lightsout", version: about.version, description, license: { name: "Apache-2.0", identifier: "Apache-2.0" } },
    servers: [{ url: "/", description: "where this document is served; default http://127.0.0.1:7480" }],
    tags: Object.entries(tags).map(([name, text]) => ({ name, description: text })),
    security: [{ token: [] }, {}],
    paths,
    components: {
      schemas: schemas.components(),
      securitySchemes: {
        token: { type: "http", scheme: "bearer", description: "`lightsout token` creates one; its SHA-256 belongs in `http.tokens`" },
      },
    },
  };
}
