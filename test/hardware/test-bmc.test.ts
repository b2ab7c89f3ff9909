import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { describe, test } from "vitest";
import { transcribedKinds } from "#adapters/power/transcript.ts";
import { systemClock } from "#events";
import { problem } from "#test/lab/redfish-replay.ts";
import { replay } from "./replay.ts";
import { commandFor, planted, startRig } from "./rig.ts";

const confirmed = ["--confirm", planted.serial];
const untouched = { off: 0, on: 0, reset: 0 };
const asks = (body: unknown, word: string): boolean => JSON.stringify(body ?? "").includes(`"${word}"`);

describe.concurrent.for(transcribedKinds)("%s", (kind) => {
  test.for(["on", "off"] as const)("a machine that is %s is tested and left so, and its transcript replays", async (power, context) => {
    const { host, run } = await startRig(context, kind, { host: { power } });
    const ran = await run(power === "on" ? confirmed : ["--yes"]);
    context.expect(ran.exit, ran.out + ran.err).toBe(0);
    const results = ran.results("identity", "event-log", "set-override", "clear-override", "power-on", "force-off", "repeat-off");
    context.expect(new Set(results), ran.out).toEqual(new Set(["passed"]));
    context.expect(ran.results("graceful-off")).toEqual([power === "on" && kind !== "amt" ? "passed" : "not-tried"]);
    context.expect([host.power(), host.boot.target]).toEqual([power, "none"]);
    context.expect(await replay(ran.transcript())).toEqual([]);
  });

  test("--read-only changes nothing and asks nothing", async (context) => {
    const { host, run } = await startRig(context, kind);
    const ran = await run(["--read-only"], { answer: () => "" });
    context.expect([ran.exit, ran.asked, host.count]).toEqual([0, [], untouched]);
    context.expect(ran.out).toContain("not tried  force off: --read-only");
    context.expect(ran.out).toMatch(/the BMC takes [\d.]+m?s per request/);
    context.expect(ran.transcript().traffic.filter(({ isWrite }) => isWrite)).toEqual([]);
  });

  test("a one-time override of a machine that is off is restored, and never booted from", async (context) => {
    const { host, run } = await startRig(context, kind, { host: { power: "off", bootMs: 1000 } });
    const booted: string[] = [];
    host.loader = async (_, { target }) => booted.push(target) > 0;
    host.boot = { target: "pxe", once: true, mode: "UEFI" };
    const ran = await run(["--yes"]);
    context.expect([ran.exit, booted, host.boot], ran.out + ran.err).toMatchObject([0, ["none"], { target: "pxe", once: true }]);
  });

  test("a wrong password ends the test after one reading, without a file", async (context) => {
    const { run } = await startRig(context, kind);
    const ran = await run(confirmed, { env: { BMC_PASSWORD: "wrong-one", AMT_PASSWORD: "wrong-one" } });
    context.expect([ran.exit, ran.hasFile]).toEqual([1, false]);
    context.expect(ran.err).toContain("Check the user name and the password");
  });
});

describe.concurrent("the output", () => {
  test("announces each long wait, and an IPMI transcript names its commands and shows its texts", async (context) => {
    const { run } = await startRig(context, "ipmi");
    const ran = await run(confirmed);
    context.expect(ran.out).toMatch(/waiting +up to 3m for the machine to shut down\n.*graceful shutdown.*\n +waiting .* machine off\n/);
    context.expect(ran.out).toContain("firmware activity: no update reported");
    context.expect(ran.out).not.toContain(": 127.0.0.1: ");
    const notes = ran.transcript().traffic.map(({ note }) => note);
    context.expect(notes.filter((note) => !/^[A-Z]/.test(note ?? ""))).toEqual([]);
    context.expect(notes.join("\n")).toMatch(/^Read FRU Data .*Box1.*^Chassis Control$/ms);
  });

  test("names the port that does not answer, and suggests only flags that can help", async (context) => {
    const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
    context.onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const { err } = await commandFor(context, ["--kind", "redfish", "--port", String(port)], systemClock).run(["--legacy"]);
    context.expect(err).toMatch(new RegExp(`does not answer Redfish on port ${port}\n.*BMC. Redfish without TLS needs --plain$`));
  });
});

describe.concurrent("the question", () => {
  test("a person sees the machine, the warning and the certificate, and types the login and the serial", async (context) => {
    const { clock, host, where } = await startRig(context, "redfish");
    const answers = ["y", planted.user, planted.password, ` ${planted.serial.toLowerCase()}`];
    const ran = await commandFor(context, where, clock).run([], { env: {}, answer: () => answers.shift() ?? "" });
    context.expect([ran.exit, ran.asked.length, host.count.on], ran.err).toEqual([0, 4, 2]);
    context.expect(ran.out).toMatch(/sha256.*Box1, serial 4B5RN32, is on.*will lose power.*Nothing is drained.*lightsout drill/s);
    context.expect(ran.out + ran.err).not.toContain(planted.password);
  });

  test.for([
    ["on", ["--yes"], undefined, 2, "Add --confirm"],
    ["on", ["--yes"], "y", 1, "not the machine's serial"],
    ["on", ["--confirm", "127.0.0.1"], undefined, 1, "not the machine's serial"],
    ["off", ["--yes", "--confirm", "OTHER"], undefined, 1, "not the machine's serial"],
    ["off", [], undefined, 2, "Add --yes"],
    ["off", [], "", 1, "Nothing was changed"],
  ] as const)("a machine that is %s is left alone with %j and the answer %s", async ([power, flags, typed, exit, said], context) => {
    const { bmc, host, run } = await startRig(context, "redfish", { host: { power } });
    const ran = await run(flags, typed === undefined ? {} : { answer: () => typed });
    context.expect([ran.exit, host.count, bmc.sessions(), ran.hasFile]).toEqual([exit, untouched, 0, false]);
    context.expect(ran.err).toContain(said);
  });

  test("a placeholder is no confirmation, but the address is", async (context) => {
    const { run } = await startRig(context, "redfish", { host: { identity: { serial: "0123456789" } } });
    context.expect((await run(["--confirm", "0123456789"])).err).toContain("not the BMC's address");
    context.expect((await run(["--confirm", "127.0.0.1"])).exit).toBe(0);
  });

  test("a machine that is switched on while the question is open keeps running", async (context) => {
    const { host, run } = await startRig(context, "redfish", { host: { power: "off" } });
    const ran = await run([], { answer: () => (host.press("on", "button") === "done" ? "y" : "n") });
    context.expect([ran.exit, host.power(), host.count.off]).toEqual([1, "on", 0]);
  });

  test("no password is sent to a certificate that nobody has accepted, and a password may be in a file", async (context) => {
    const { bmc, clock, folder, where } = await startRig(context, "redfish");
    const { run } = commandFor(context, [...where, "--user", planted.user, "--read-only"], clock);
    for (const flags of [[], ["--pin", "ab".repeat(32)]]) context.expect((await run(flags)).err).toContain("No password was sent");
    context.expect(bmc.requests.filter(({ headers, method }) => method !== "GET" || headers.authorization)).toEqual([]);
    writeFileSync(join(folder, "password"), `${planted.password}\n`);
    const ran = await run(["--pin", bmc.fingerprint(), "--password-file", join(folder, "password"), "--json"], { env: {} });
    context.expect(JSON.parse(ran.out)).toMatchObject({ ok: true, file: context.expect.any(String) });
  });
});

describe.concurrent("faults", () => {
  test.for([
    ["redfish", { firmwareUpdate: true }],
    ["redfish", { stagedUpdate: true }],
    ["ipmi", { firmwareUpdate: true }],
  ] as const)("%s is refused with %j", async ([kind, faults], context) => {
    const { host, run } = await startRig(context, kind, { host: { faults } });
    const ran = await run(confirmed);
    context.expect([ran.exit, host.count]).toEqual([1, untouched]);
    context.expect(ran.out).toContain("Refused to switch the machine: a firmware update");
    context.expect(await replay(ran.transcript())).toEqual([]);
  });

  test("a flash that begins with the boot is not cut, and the person is told", async (context) => {
    const { host, run } = await startRig(context, "redfish", { host: { power: "off" } });
    host.onChange(() => Object.assign(host.faults, { firmwareUpdate: true }));
    const ran = await run(["--yes"]);
    context.expect([ran.exit, host.count.off]).toEqual([1, 0]);
    context.expect(ran.err).toMatch(/ACTION NEEDED: The machine was off.*firmware update is running/);
  });

  test("a refused ForceOff fails, leaves the machine on, and fails in the replay too", async (context) => {
    const { bmc, host, run } = await startRig(context, "redfish");
    bmc.intercept = ({ body }) => (asks(body, "ForceOff") ? problem(400, "ActionParameterValueNotInList") : undefined);
    const ran = await run(confirmed);
    context.expect([ran.exit, host.power(), ran.err]).toEqual([1, "on", ""]);
    context.expect(ran.results("power-on", "force-off", "repeat-off")).toEqual(["passed", "failed", "not-tried"]);
    context.expect(ran.text()).toContain("ActionParameterValueNotInList");
    context.expect(await replay(ran.transcript())).toEqual([]);
  });

  test("a power-off that is accepted and ignored fails, with a warning that it may still happen", async (context) => {
    const { run } = await startRig(context, "redfish", { host: { faults: { ignores: new Set(["force-off"] as const) } } });
    const ran = await run(confirmed);
    context.expect(ran.results("force-off")).toEqual(["failed"]);
    context.expect(ran.err).toContain("may still do so");
    context.expect(await replay(ran.transcript())).toEqual([]);
  });

  test("a request whose answer is lost is not sent again, and one that is refused for the moment is", async (context) => {
    const { bmc, host, run } = await startRig(context, "redfish", { host: { power: "off" } });
    const refusals = [problem(409, "ResourceInUse")];
    bmc.intercept = ({ body }) => (asks(body, "On") ? "then-drop" : asks(body, "ForceOff") ? refusals.pop() : undefined);
    const ran = await run(["--yes"]);
    context
      .expect([ran.exit, host.count, bmc.requests.filter(({ body }) => asks(body, "On")).length])
      .toMatchObject([0, { on: 1, off: 1 }, 1]);
    context.expect(await replay(ran.transcript())).toEqual([]);
  });

  test("a BMC that dies with the machine off gets a loud message and a transcript", async (context) => {
    const { host, run } = await startRig(context, "redfish");
    host.onChange(() => Object.assign(host.faults, { bmcDead: host.power() === "off" && host.count.off === 2 }));
    const ran = await run(confirmed);
    context.expect([ran.exit, ran.results("force-off")]).toEqual([1, ["failed"]]);
    context.expect(ran.err).toMatch(/ACTION NEEDED: The machine was on.*Power it on/);
    context.expect(await replay(ran.transcript())).toEqual([]);
  });

  test("an override that cannot be cleared stops the test before the machine boots from it", async (context) => {
    const { bmc, host, run } = await startRig(context, "redfish");
    bmc.intercept = ({ body }) => (asks(body, "Disabled") ? problem(400, "PropertyValueNotInList") : undefined);
    const ran = await run(confirmed);
    context.expect([ran.exit, host.count]).toEqual([1, untouched]);
    context.expect(ran.err).toContain("ACTION NEEDED: The boot override was not restored");
  });

  test.for([
    ["redfish", true, "not-tried"],
    ["redfish", false, "passed"],
    ["ipmi", false, "passed"],
  ] as const)("%s keeps the override of a running machine (once: %s)", async ([kind, once, forced], context) => {
    const { host, run } = await startRig(context, kind);
    host.boot = { target: "disk", once, mode: "UEFI" };
    const ran = await run(confirmed);
    context.expect([ran.exit, host.boot, ...ran.results("force-off")], ran.out).toMatchObject([0, { target: "disk", once }, forced]);
  });

  test("a machine that somebody else powers on first is not forced off", async (context) => {
    const { bmc, host, run } = await startRig(context, "redfish", { host: { power: "off" } });
    bmc.intercept = ({ body }) => void (asks(body, "Disabled") && host.press("on", "button"));
    const ran = await run(["--yes"]);
    context.expect([host.power(), host.count.off]).toEqual(["on", 0]);
    context.expect(ran.out).toContain("somebody else has switched the machine");
  });

  test.for([
    ["SIGINT", "on", "Pxe"],
    ["SIGTERM", "on", "GracefulShutdown"],
    ["SIGINT", "on", "ForceOff"],
    ["SIGHUP", "off", "On"],
  ] as const)("%s restores a machine that was %s, when the BMC gets %s", async ([signal, power, word], context) => {
    const { bmc, host, run, signals } = await startRig(context, "redfish", { host: { power } });
    // The second signal must not end the restoration.
    bmc.intercept = ({ body }) => void (asks(body, word) && signals.emit(signal) && signals.emit(signal));
    const ran = await run(confirmed);
    context.expect([ran.exit, host.power(), host.boot.target, bmc.sessions(), signals.eventNames()]).toEqual([1, power, "none", 0, []]);
    context.expect(ran.out).toContain("force off while off: the test was interrupted");
    context.expect(await replay(ran.transcript())).toEqual([]);
  });
});
