import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { createApp, serveHttp } from "#adapters/http/mod.ts";
import { createFakeOperator } from "./operator.ts";

/** What a user of this host gets from a server without tokens. */
async function asked(uid: number, method: string, path: string): Promise<{ status: number; text: string }> {
  const server = await serveHttp(createApp(createFakeOperator(), { tokens: [] }), { listen: "127.0.0.1:0" });
  onTestFinished(() => server.close());
  const { host, port } = new URL(server.url);
  const body = '{"reason":"no"}';
  const head = [`${method} ${path} HTTP/1.1`, `Host: ${host}`, "Connection: close", "Content-Type: application/json"];
  const request = [...head, `Content-Length: ${method === "GET" ? 0 : body.length}`, "", method === "GET" ? "" : body].join("\r\n");
  const script = `exec 3<>/dev/tcp/127.0.0.1/${port}; printf %s "$0" >&3; cat <&3`;
  const { stdout } = await promisify(execFile)("bash", ["-c", script, request], { uid });
  return { status: Number(stdout.split(" ")[1]), text: stdout };
}

const own = process.getuid?.() ?? 0;

test("without tokens the user that runs Lightsout may do everything", async () => {
  expect((await asked(own, "POST", "/v1/freeze")).status).toBeLessThan(300);
});

test.skipIf(own !== 0)(
  "without tokens a client that disconnects at once is not treated as root, although the system lists it as such",
  async () => {
    const operator = createFakeOperator();
    const server = await serveHttp(createApp(operator, { tokens: [] }), { listen: "127.0.0.1:0" });
    onTestFinished(() => server.close());
    const { host, port } = new URL(server.url);
    const request = `DELETE /v1/freeze HTTP/1.1\r\nHost: ${host}\r\nContent-Length: 0\r\n\r\n`;
    const script = `for n in 1 2 3 4 5; do exec 3<>/dev/tcp/127.0.0.1/${port}; printf %s "$0" >&3; exec 3>&-; done`;
    await promisify(execFile)("bash", ["-c", script, request], { uid: 65_534 });
    // Every earlier request has been decided when this answer arrives.
    expect((await fetch(`${server.url}/v1/machines`)).status).toBe(200);
    expect(operator.accepted).toEqual([]);
  },
);

// Only root can switch to another user.
test.skipIf(own !== 0)("without tokens another user of the host may only read", async () => {
  expect((await asked(65_534, "GET", "/v1/machines")).status).toBe(200);
  const { status, text } = await asked(65_534, "POST", "/v1/freeze");
  expect(status).toBe(403);
  expect(text).toContain("needs the role operator; without a token, every user except root and Lightsout's own is a viewer");
  expect(text).toContain("with sudo, or create a token: sudo lightsout token create");
});
