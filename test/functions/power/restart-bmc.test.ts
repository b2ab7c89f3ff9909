import { describe, expect, test } from "vitest";
import { planEvent, UnsupportedError } from "#events";
import restartBmc from "#functions/power/restart-bmc.ts";
import revive from "#functions/recovery/revive.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { guardsOf } from "../rig.ts";
import { minutes } from "../scaling/site.ts";
import { machine, server, serves, startFed } from "./outlets/mains-site.ts";

const restart = "bmc-restart-requested";
const once = ["reset-controller"];
const ok = expect.stringMatching(/^ok: its BMC responds again after a restart/);

describe.each([
  [restart, restartBmc],
  ["revive-requested", revive],
])("%s", (type, spec) => {
  test("plans and restarts a hung BMC without a drain or a question, also on the only control plane", async () => {
    const { box, order, result, runtime, sent } = await startFed({ role: "control-plane", pet: true });
    box.bmc.hung = true;
    const [plan] = await planEvent(runtime, { type, data: { machine }, origin: "operator", source: "test" });
    expect([plan?.steps.flatMap(({ verdicts, what }) => (verdicts ? what.split(" ")[0] : [])), sent()]).toEqual([once, []]);
    expect([await result(await order(type)), sent(), box.did.drain, serves(box)]).toEqual([ok, once, 0, true]);
  });

  test("is refused if the BMC hangs after a flash was seen", async () => {
    const { box, order, ports, result, sent } = await startFed(server);
    box.bmc.activity = { firmwareUpdate: true, update: "BIOS", raw: "flashing" };
    await ports.power.of(machine).activity();
    box.bmc.hung = true;
    expect([await result(await order(type, { confirm: machine })), sent()]).toEqual([expect.stringContaining("refused by firmware"), []]);
  });

  test("lets a recovery that waits for the BMC finish", async () => {
    const { box, clock, lose, order, result, until } = await startFed({});
    box.bmc.hung = true;
    await lose();
    await clock.sleep(5 * minutes);
    expect(await result(await order(type))).toEqual(ok);
    await until("it serves", () => serves(box));
    expect(box.did.off).toBe(1);
  });

  test.each([false, true])("sends at most one request, wherever it crashes (lost answer: %s)", async (losesAnswers) => {
    const counts = new Set<number>();
    await crashEverywhere(
      spec,
      {
        world(clock) {
          const world = createFakeWorld(clock, { machines: [machine] });
          Object.assign(world.machine(machine).bmc, { hung: true, losesAnswers });
          return world;
        },
        ports: ({ ports }) => ({ ...ports }),
        guards: (runtime, world) => guardsOf(runtime, world),
        data: { machine },
      },
      ({ reason, status, world }) => {
        const { length } = world.machine(machine).writes;
        counts.add(length);
        expect(length === 1 ? status : reason).toMatch(length === 1 ? /^ok$/ : /still not responding 10 minutes after/);
      },
      { at: ({ label }) => /resetController|append/.test(label) },
    );
    expect([...counts].toSorted()).toEqual([0, 1]);
  });
});

test("two requests cause one restart, and another needs the machine's name or an hour", async () => {
  const { clock, order, result, sent } = await startFed({});
  const runs = [await order(restart), await order(restart)];
  expect([await Promise.all(runs.map(result)), sent()]).toEqual([[ok, expect.stringContaining("--confirm box")], once]);
  expect(await result(await order(restart, { confirm: machine }))).toEqual(ok);
  await clock.sleep(61 * minutes);
  expect(await result(await order(restart))).toEqual(ok);
});

test("a BMC that accepts the request and does nothing fails the run", async () => {
  const { box, order, result, sent } = await startFed({});
  box.bmc.ignores = 1;
  expect([await result(await order(restart)), sent()]).toEqual([expect.stringMatching(/^failed.*lockdown/), once]);
});

test("a restart that fails leaves no quarantine, and revive does not repeat it", async () => {
  const { agreed, box, order, result, sent } = await startFed(server);
  Object.assign(box.bmc, { hung: true, ignores: 1, losesAnswers: true });
  expect(await result(await order(restart))).toMatch(/^failed.*lightsout revive box/);
  expect(await agreed(await order("revive-requested"))).toMatch(/^ok/);
  expect(sent().slice(0, 3)).toEqual([...once, "os-shutdown", "mains-off"]);
});

test("revive offers the outlets after one restart that has not helped", async () => {
  const { agreed, box, order, question, sent } = await startFed(server);
  Object.assign(box.bmc, { hung: true, ignores: 1 });
  const run = await order("revive-requested");
  expect([await question(run), sent()]).toEqual([expect.stringMatching(/after a restart request.*Turn the machine's outlets off/), once]);
  expect([await agreed(run), serves(box)]).toEqual(["ok: its BMC responds again", true]);
});

test("a BMC that answers nothing is refused, with the next step", async () => {
  const { box, order, result } = await startFed({});
  box.bmc.silent = true;
  expect(await result(await order(restart))).toMatch(/^refused.*ipmiPort.*unplug/);
});

test("a request that the BMC refuses does not count as a restart", async () => {
  const { box, order, result } = await startFed({});
  box.bmc.refuses = () => new UnsupportedError(machine, "reset-controller", "unknown command");
  expect(await result(await order(restart))).toContain("unknown command");
  box.bmc.refuses = () => undefined;
  expect(await result(await order(restart))).toEqual(ok);
});

test("revive offers the outlets if the BMC does not know the request", async () => {
  const { box, order, question } = await startFed(server);
  box.bmc.hung = true;
  box.bmc.refuses = () => new UnsupportedError(machine, "reset-controller", "unknown command");
  expect(await question(await order("revive-requested"))).toMatch(/unknown command.*Turn the machine's outlets off/);
});

test("a restart works while the cluster is down", async () => {
  const { order, result, world } = await startFed({});
  world.api.reachable = false;
  expect(await result(await order(restart))).toEqual(ok);
});

describe("while a taint relies on the machine being off", () => {
  async function startFenced() {
    const site = await startFed(server);
    // The volume delays the power-on until the BMC has hung.
    site.box.volumes = ["pvc-1"];
    const recovery = await site.lose();
    await site.until("it is tainted", () => site.box.did.taint === 1);
    site.box.bmc.hung = true;
    await site.until("the recovery stalls", async () => (await site.summary(recovery))?.stalled !== undefined);
    return { ...site, recovery };
  }

  test.each([true, false])("a restart is refused, even if confirmed (cluster answers: %s)", async (reachable) => {
    const { clock, order, recovery, result, say, sent, summary, world } = await startFenced();
    const run = await order(restart, { confirm: machine });
    await clock.sleep(minutes);
    expect((await summary(recovery))?.stalled).toBeDefined();
    world.api.reachable = reachable;
    await say("run-cancel-requested", { run: recovery });
    expect(await result(run)).toMatch(/refused by fence.*has the out-of-service taint/);
    expect(sent()).not.toContain("reset-controller");
  });

  test("revive goes straight to the outlets", async () => {
    const { agreed, box, order, sent } = await startFenced();
    expect([await agreed(await order("revive-requested")), serves(box)]).toEqual(["ok: its BMC responds again", true]);
    expect(sent()).not.toContain("reset-controller");
  });

  test("another program's taint stops a restart that the guards have already allowed", async () => {
    const { box, clock, order, result, sent } = await startFed({});
    box.bmc.refuses = () => void Object.assign(box.node, { taintedAt: clock.mono() });
    expect([await result(await order(restart)), sent()]).toEqual([expect.stringContaining("refused by fence"), []]);
  });
});
