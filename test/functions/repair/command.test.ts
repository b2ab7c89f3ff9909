import { expect, onTestFinished, test } from "vitest";
import { createCli } from "#adapters/cli/mod.ts";
import { createApp, serveHttp } from "#adapters/http/mod.ts";
import { parseConfig } from "#config/load.ts";
import { inNoTime, operatorOf } from "../scaling/operator.ts";
import { database, load } from "./checks/checks.ts";
import { machine, nothing, startSite } from "./site.ts";

/** A site whose first machine has had a dead kubelet for some minutes, with its API and the command line. */
async function startServed(own = {}) {
  const site = await startSite(own);
  const { box, pass, rig } = site;
  const { close, url } = await inNoTime(rig, serveHttp(createApp(operatorOf(rig), { tokens: [] }), { listen: "127.0.0.1:0" }));
  onTestFinished(() => inNoTime(rig, close()));
  box.sickness.begin("dead-kubelet");
  await pass(3);
  const cli = async (...argv: string[]) => {
    const lines: string[] = [];
    const say = (line: string) => void lines.push(line);
    const exit = await inNoTime(
      rig,
      createCli({ out: say, err: say, env: { LIGHTSOUT_URL: url }, terminal: undefined } as never).run(argv),
    );
    return { exit, out: lines.join("\n") };
  };
  return { ...site, cli, url };
}

test("`lightsout repair` plans without acting, refuses an unknown level, and repairs", async () => {
  const { cli, done, pass, serves } = await startServed();
  expect((await cli("repair", machine, "--plan", "--guards")).out).toContain(`service-restart ${machine}`);
  expect((await cli("repair", machine, "--level", "power-cycle", "--plan", "--guards")).out).toMatch(
    /power-off[\s\S]*taint-out-of-service[\s\S]*power-on/,
  );
  expect((await cli("repair", machine, "--level", "wipe")).out).toContain("restart, reboot, power-cycle");
  expect(done()).toEqual(nothing);
  expect((await cli("repair", machine, "--reason", "stuck")).exit).toBe(0);
  await pass(2);
  expect([done().restarts, serves()]).toEqual([["kubelet"], true]);
});

test("the route takes a level", async () => {
  const { done, pass, rig, url } = await startServed();
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ level: "power-cycle" }) };
  expect((await inNoTime(rig, fetch(`${url}/v1/machines/${machine}/repair`, request))).status).toBe(202);
  await pass(4);
  expect(done()).toEqual({ ...nothing, off: 1, taints: 1 });
});

test("the most specific key repair counts, and report is the default", () => {
  const read = (more: object) => {
    const machines = [{ name: "a" }, { name: "b", pool: "p" }, { name: "c", pool: "p", repair: "report" }];
    const text = JSON.stringify({ site: "test", machines: machines.map((one) => ({ ...one, serial: `S-${one.name}-17` })), ...more });
    return parseConfig(text, { file: "lightsout.yaml", folder: "/nonexistent", env: {} }).machines.map(({ repair }) => repair);
  };
  expect(read({})).toEqual([undefined, undefined, undefined]);
  expect(read({ defaults: { repair: "restart" }, pools: { p: { repair: "power-cycle" } } })).toEqual(["restart", "power-cycle", undefined]);
  expect(() => read({ defaults: { repair: "cold-cycle" } })).toThrow("Write power-cycle");
});

test("`why` begins with the sickness of a machine whose recovery only waits for it to fall silent", async () => {
  const { cli, pass } = await startServed();
  await pass(4);
  expect((await cli("why", machine)).out).toMatch(/^urgent +w-01 is unhealthy: .*the kubelet is down.*\n.*\n +lightsout repair w-01\n/);
});

test("`why` names the cause of a repair once in its first line", async () => {
  const { box, pass, rig } = await startSite({ repair: "power-cycle" });
  box.sickness.begin("hung-runtime");
  await pass(16);
  const { answer, runs } = await operatorOf(rig).why(machine);
  const cause = "the container runtime is down (NotReady: container runtime is down)";
  expect(answer).toBe(`w-01 was unhealthy, and is back in service: repaired by a power cycle: ${cause}`);
  expect(runs[0]?.cause?.text).toBe(`started by its diagnosis: ${cause}`);
});

test("`recover` offers a recovery for a silent machine, and none for a sick one", async () => {
  const { cli, pass, rig } = await startServed();
  const { out } = await cli("recover");
  expect(out).toMatch(/w-01 .* unhealthy: .*the kubelet is down[\s\S]*lightsout why w-01/);
  expect(out).not.toContain("lightsout recover");
  rig.world.machine("w-02").hang();
  await pass(1.5);
  expect((await cli("recover")).out.match(/lightsout recover \S+/g)).toEqual(["lightsout recover w-02"]);
});

test("the plans of a repair and a check read as words", async () => {
  const { cli } = await startServed({ checks: [database, load] });
  const [repair, check] = [await cli("repair", machine, "--plan"), await cli("check", "w-02", "--plan")];
  expect(repair.out).toMatch(/Choose the repair level:\s+a restart of kubelet \(.*the kubelet is down/);
  expect(repair.out).not.toMatch(/course|cause:|boot id:/);
  expect(check.out).toContain("List the checks: database, load");
});
