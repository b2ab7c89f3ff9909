// @module-tag peer

import { type ChildProcessByStdio, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { mainsPermit, openOutlet, secretReference } from "#test/contracts/outlet.ts";
import { failure } from "#test/contracts/power/rig.ts";
import { kill } from "./child.ts";
import { freePort } from "./free-port.ts";
import { namedPeer } from "./peer.ts";

/** A Python with the package `homeassistant`. It is large and needs the newest Python, so this peer is never required. */
const python = namedPeer("HOME_ASSISTANT_PYTHON");

describe.skipIf(!python)("our client drives Home Assistant's REST API", () => {
  let [folder, port, tokens] = ["", 0, { admin: "", user: "" }];
  let child: ChildProcessByStdio<null, Readable, null> | undefined;
  const open = (name: string, secret = tokens.admin) => {
    const at = { kind: "homeassistant", address: "127.0.0.1", port, tls: { plain: true }, token: secretReference };
    return openOutlet({ ...at, entity: `switch.${name}`, meter: "sensor.plug_power" }, { secret });
  };

  beforeAll(async () => {
    [folder, port] = [mkdtempSync(join(tmpdir(), "home-assistant-")), await freePort()];
    const script = join(import.meta.dirname, "home-assistant.py");
    child = spawn(python ?? "", [script, folder, String(port)], { stdio: ["ignore", "pipe", "inherit"] });
    const { value } = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
    tokens = JSON.parse(value);
  });
  afterAll(async () => {
    await kill(child);
    rmSync(folder, { recursive: true });
  });

  it.each(["admin", "user"] as const)("switches a plug off and on and reads its meter as %s", async (who) => {
    const outlet = open("plug", tokens[who]);
    expect([(await outlet.state()).state, await outlet.watts()]).toEqual(["on", 180]);
    await outlet.off(mainsPermit("mains-off"));
    expect((await outlet.state()).state).toBe("off");
    await outlet.on(mainsPermit("mains-on"));
    expect((await outlet.state()).state).toBe("on");
    expect(await failure(open("missing", tokens[who]).state())).toMatchObject({ code: "LO_BMC_REFUSED" });
  });

  it("tells a plug that keeps reporting from a silent one, although their states show the same old time", async () => {
    const answer = await fetch(`http://127.0.0.1:${port}/api/states/switch.reports`, {
      headers: { authorization: `Bearer ${tokens.admin}` },
    });
    const { last_reported } = (await answer.json()) as { last_reported: string };
    expect(Date.now() - Date.parse(last_reported)).toBeGreaterThan(3_000_000);
    expect([await open("reports").state(), await open("silent").state()]).toMatchObject([
      { state: "off" },
      { state: "unknown", seems: "off" },
    ]);
    expect((await open("silent").off(mainsPermit("mains-off"))).did).toBe("sent");
  });

  it("fails one login with the token of a user, and names the ban that a second one brings", async () => {
    const outlet = open("reports", tokens.user);
    for (const _ of [1, 2, 3]) expect(await outlet.state()).toMatchObject({ seems: "off", todo: expect.stringContaining("administrator") });
    expect(await failure(open("plug", "wrong").state())).toMatchObject({ code: "LO_BMC_AUTH" });
    expect(await failure(outlet.state())).toMatchObject({ hint: expect.stringContaining("banned") });
  });
});
