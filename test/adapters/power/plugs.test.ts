import { describe, expect, it } from "vitest";
import { outletName, outletPort } from "#adapters/power/mains/drivers.ts";
import { parseConfig } from "#config/load.ts";
import { systemClock } from "#events";
import { mainsPermit, openOutlet, openOutlets, secretReference, showsSecret } from "#test/contracts/outlet.ts";
import { codeOf, failure } from "#test/contracts/power/rig.ts";
import { createHost } from "#test/lab/host.ts";
import type { OutletsOptions } from "#test/lab/outlets.ts";
import { start } from "./outlets.ts";

const hosts = (count: number) => Array.from({ length: count }, (_, index) => createHost({ name: `m${index}`, clock: systemClock }));

describe("a Shelly that speaks only HTTPS", () => {
  it("says what to write if tls is missing, at either port, and gets no request with another certificate", async () => {
    const { https, keys, web } = await start("shelly", { https: true });
    const fails = (more: object) => failure(openOutlet({ ...keys(0, secretReference), tls: undefined, ...more }).state());
    const hint = expect.stringContaining("mains.tls");
    expect(await fails({ port: https?.plainPort })).toMatchObject({ message: expect.stringContaining("redirects to HTTPS"), hint });
    expect(await fails({})).toMatchObject({ hint });
    for (const tls of [{}, { pin: "ab".repeat(32) }]) expect(codeOf(await fails({ tls }))).toBe("LO_BMC_CERTIFICATE");
    expect(web?.requests).toEqual([]);
  });

  const pin = "ab".repeat(32);
  it.each([
    [{}, {}, 80],
    [{ tls: { plain: true } }, {}, 80],
    [{ tls: { pin } }, {}, 443],
    [{}, { kind: "shelly", tls: { pin } }, 443],
    [{}, { tls: { pin } }, 80],
  ])("with %j and the defaults %j is asked at port %i, and keeps the name that its drill knows", (own, mains, port) => {
    const text = JSON.stringify({ defaults: { mains }, machines: { pi: { mains: { kind: "shelly", address: "plug", ...own } } } });
    const outlets = parseConfig(text, { file: "lightsout.yaml", folder: "/", env: {} }).machines[0]?.mains ?? [];
    expect(outlets.map((outlet) => [outletName(outlet), outletPort(outlet)])).toEqual([["shelly plug", port]]);
  });
});

it("names a redirect without the path, which holds Tasmota's password", async () => {
  const { open, web } = await start("tasmota");
  web?.fail(({ url }) => [301, undefined, { location: url.href.replace("http:", "https:") }]);
  const error = await failure(open().state());
  expect([String(error), showsSecret(error)]).toEqual([expect.stringContaining("redirects to HTTPS"), false]);
});

describe("one meter for several relays", () => {
  it.each([
    ["tasmota", 4, undefined],
    ["tasmota", 1, 180],
    ["shelly", 2, undefined],
    ["shelly", 1, 180],
  ] as const)("of a %s with %i gives the first outlet %s W", async (kind, count, watts) => {
    expect(await (await start(kind, { oneMeter: true, generation: 1 }, hosts(count))).open().watts()).toBe(watts);
  });

  it.each([[[22, 14]], [[22, 14, 0, 5]], [null]])("is not believed if Tasmota has three relays and the channels %j", async (Power) => {
    const { open, web } = await start("tasmota");
    web?.fail(() => [200, { StatusSNS: { ENERGY: { Power } }, StatusSTS: { POWER1: "ON", POWER2: "ON", POWER3: "ON" } }]);
    expect(await open().watts()).toBeUndefined();
  });

  it("is not believed if two switches of Home Assistant name it", async () => {
    const { keys } = await start("homeassistant", {}, hosts(3));
    const outlets = openOutlets([
      keys(0, secretReference),
      { ...keys(1, secretReference), meter: keys(0).meter },
      keys(2, secretReference),
    ]);
    expect(await Promise.all(outlets.map((outlet) => outlet.watts()))).toEqual([undefined, undefined, 180]);
  });
});

describe("a switch of Home Assistant that went off an hour ago", () => {
  async function offLongAgo(options: OutletsOptions, more: object = {}) {
    const device = await start("homeassistant", options);
    for (const relay of device.relays) {
      relay.press(false);
      relay.changedAt -= 3_600_000;
    }
    const outlets = openOutlets([0, 1].map((index) => ({ ...device.keys(index, secretReference), ...more })));
    const templates = () => device.web?.requests.filter(({ url }) => url.pathname === "/api/template").length;
    return { ...device, outlets, templates, states: () => Promise.all(outlets.map((outlet) => outlet.state())) };
  }
  const old = { state: "unknown", seems: "off", raw: expect.stringMatching(/^off, reported .* ago$/) };

  it("is off while its plug keeps reporting", async () => {
    expect((await (await offLongAgo({})).states())[0]).toEqual({ state: "off", raw: "off" });
  });

  it("only seems off if its plug has not reported since, and gets the order", async () => {
    const { orders, outlets, states } = await offLongAgo({ onlyChanges: true });
    expect(await states()).toMatchObject([old, old]);
    await outlets[0]?.off(mainsPermit("mains-off"));
    expect(orders()).toEqual([[false], []]);
  });

  it("is not called off if it goes on between the two requests", async () => {
    const { open, relays, web } = await offLongAgo({});
    web?.fail(({ method }) => void (method === "POST" && relays[0]?.press(true)));
    expect((await open().state()).state).toBe("unknown");
  });

  it.each([
    [{}, 1],
    [{ admin: false }, 0],
  ])("with %j costs a user who is no administrator %i failed login, and the token stays in use", async (more, failed) => {
    const { outlets, states, templates } = await offLongAgo({ plainUser: true }, more);
    await states();
    expect([await states(), templates()]).toMatchObject([[old, old], failed]);
    expect((await outlets[0]?.on(mainsPermit("mains-on")))?.did).toBe("sent");
  });
});

describe("logins", () => {
  it("go on after a Shelly has called two nonces in a row stale", async () => {
    const { faults, open } = await start("shelly");
    const outlet = open();
    faults.dropsNonces = true;
    for (const _ of [1, 2, 3]) expect(codeOf(await failure(outlet.state()))).toBe("LO_BMC_BUSY");
    faults.dropsNonces = false;
    expect((await outlet.state()).state).toBe("on");
  });

  it.each([1, 2] as const)("go on after a Shelly of generation %i has asked for the login of another", async (generation) => {
    const { open, web } = await start("shelly", { generation });
    const outlet = open();
    const challenge = generation === 2 ? 'Basic realm="shelly"' : 'Digest qop="auth", realm="s", nonce="1", algorithm=SHA-256';
    web?.fail(({ url }) => (url.pathname === "/shelly" ? undefined : [401, undefined, { "www-authenticate": challenge }]));
    expect(codeOf(await failure(outlet.state()))).toBe("LO_BMC_BUSY");
    web?.fail();
    expect((await outlet.state()).state).toBe("on");
  });

  const kinds = ["shelly", "tasmota", "homeassistant"] as const;
  it.each(kinds)("to %s go on after every passing error", async (kind) => {
    const { open, web } = await start(kind);
    const outlet = open();
    for (const status of [400, 403, 404, 429, 500, 502, 503]) {
      web?.fail(() => [status]);
      expect(codeOf(await failure(outlet.state()))).not.toBe("LO_BMC_AUTH");
    }
    web?.fail();
    expect((await outlet.state()).state).toBe("on");
  });

  it("that have worked outlast one refusal, and end after two in a row", async () => {
    const { open, web } = await start("tasmota");
    let now = 0;
    const outlet = open(0, { clock: { ...systemClock, mono: () => now } });
    const refuse = async (times: number) => {
      web?.fail(() => [401]);
      for (let left = times; left > 0; left -= 1) await failure(outlet.state());
      web?.fail();
    };
    await outlet.state();
    await refuse(1);
    expect((await outlet.state()).state).toBe("on");
    await refuse(2);
    expect(String(await failure(outlet.state()))).toContain("previously rejected this login");
    now += 60_000;
    expect((await outlet.state()).state).toBe("on");
  });

  it("of one user go on when a PDU rejects another user with the same password", async () => {
    const { keys } = await start("apc", { v3: true });
    const [wrong, right] = openOutlets([{ ...keys(0, secretReference), user: "typo" }, keys(1, secretReference)]);
    await expect(wrong?.state()).rejects.toMatchObject({ code: "LO_BMC_AUTH" });
    expect((await right?.state())?.state).toBe("on");
  });
});
