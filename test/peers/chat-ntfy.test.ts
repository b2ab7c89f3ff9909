// @module-tag peer

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Agent, fetch } from "undici";
import { beforeAll, describe, expect, test } from "vitest";
import { Secret } from "#adapters/values.ts";
import type { Clock } from "#events";
import { failureOf, handClock, listening, openChat, question, signal } from "#test/contracts/chat/rig.ts";
import { deliveryContract } from "#test/contracts/chat/sending.ts";
import { eventually } from "#test/eventually.ts";
import { createLabCertificate } from "#test/lab/kube-cert.ts";
import type { NtfyNotification } from "#test/lab/ntfy.ts";
import { freePort } from "./free-port.ts";
import { missing, namedPeer } from "./peer.ts";

const program =
  namedPeer("NTFY_SERVER") ?? missing("ntfy", "conda-forge: micromamba install ntfy=2.21.0, and name it in NTFY_SERVER") ?? "";
const { ca, cert, key } = createLabCertificate("ntfy");
const dispatcher = new Agent({ connect: { ca } });
let [base, token, topics] = ["", "", 0];

async function start(clock: Clock) {
  const url = `${base}/lightsout-s3cret${++topics}`;
  const asSam = { dispatcher, headers: { authorization: `Bearer ${token}` } };
  const phone = async () => {
    const lines = (await (await fetch(`${url}/json?poll=1`, asSam)).text()).split("\n").filter(Boolean);
    const all = lines.map((line): NtfyNotification => JSON.parse(line));
    return [...new Map(all.map((one) => [one.sequence_id ?? one.id, one])).values()];
  };
  return {
    phone,
    write: (body: string) => fetch(url, { ...asSam, method: "POST", body }),
    open: (given = token) => openChat("ntfy", clock, { sam: { url: new Secret(url), token: new Secret(given), ca: new Secret(ca) } }),
    seen: async () =>
      (await phone()).map(({ actions = [], message, priority = 3 }) => ({ text: message, silent: priority < 3, buttons: actions })),
  };
}

describe.skipIf(!program)("a protected ntfy server", () => {
  beforeAll(async () => {
    const cwd = await mkdtemp(join(tmpdir(), "lightsout-ntfy-"));
    const address = `127.0.0.1:${await freePort()}`;
    base = `https://${address}`;
    await Promise.all([writeFile(join(cwd, "cert"), cert), writeFile(join(cwd, "key"), key)]);
    const env = { NTFY_AUTH_FILE: "users.db", NTFY_AUTH_DEFAULT_ACCESS: "deny-all", NTFY_PASSWORD: "a password" };
    const listen = ["--listen-http=127.0.0.1:0", `--listen-https=${address}`, "--cert-file=cert", "--key-file=key"];
    const more = ["--cache-file=cache.db", "--visitor-request-limit-burst=100000"];
    const server = spawn(program, ["serve", ...listen, ...more], { cwd, env, stdio: "ignore" });
    const gone = once(server, "exit");
    const stop = async () => {
      server.kill();
      await gone;
      await rm(cwd, { recursive: true });
    };
    const run = async (line: string) => Object.values(await promisify(execFile)(program, line.split(" "), { cwd, env })).join();
    try {
      await eventually(() => fetch(`${base}/v1/health`, { dispatcher }));
      await run("user add lightsout");
      await run("access lightsout lightsout-* read-write");
      await run("access everyone lightsout-*-answers write-only");
      token = /tk_\w+/.exec(await run("token add lightsout"))?.[0] ?? "";
    } catch (error) {
      await stop();
      throw error;
    }
    return stop;
  });

  deliveryContract(start);

  test("a button works without a login and while Lightsout restarts, and nothing is answered twice", async () => {
    const { open, phone, write } = await start(handClock());
    const shows = (text: string) => eventually(async () => expect((await phone()).map(({ message }) => message)).toContain(text));
    const before = await listening(await open());
    await (await open()).send("sam", question(), signal);
    await write("status");
    await shows("got status");
    await before.stop();
    const { body = "", method = "", url } = (await phone())[0]?.actions?.[1] ?? expect.unreachable();
    expect((await fetch(url, { dispatcher, method, body })).status).toBe(200);
    const after = await listening(await open());
    await shows("got no.1");
    await write("runs");
    await shows("got runs");
    expect([...before.got, ...after.got].map(({ nonce, text }) => nonce ?? text)).toEqual(["status", "no.1", "runs"]);
  });

  test("a wrong token and an unknown certificate say what to do", async () => {
    const wrong = await (await start(handClock())).open("tk_wrong");
    expect(await failureOf(wrong.send("sam", question(), signal))).toMatch(/401.*Give people.sam.ntfy a token/);
    const wary = await openChat("ntfy", handClock(), { sam: new Secret(`${base}/topic`) });
    expect(await failureOf(wary.send("sam", question(), signal))).toContain("Check its certificate");
  });
});
