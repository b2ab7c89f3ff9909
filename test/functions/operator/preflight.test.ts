import { expect, test } from "vitest";
import { createPreflight } from "#functions/operator/preflight.ts";
import { witnessesThatAgree } from "#functions/shared/rules/identity.ts";
import { type Rig, rack, startRig, untouched } from "../rig.ts";

/** The guards' objections to acting on a machine, as lines. */
async function against(rig: Rig, machine: string): Promise<string[]> {
  const { guards, specs } = rig.runtime;
  return (await createPreflight(guards, specs)(machine)).map((one) => `${one.against.join("+")} ${one.says} ${one.guard}: ${one.reason}`);
}

test("no guard objects to acting on a healthy machine that is trusted, and checking changes nothing", async () => {
  const rig = await startRig({ machines: rack });
  expect(await against(rig, "gpu-02")).toEqual([]);
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
  expect(await rig.runtime.reservations.uses("machine/gpu-02")).toEqual([]);
  expect(await Array.fromAsync(rig.worker.runs.newest())).toEqual([]);
});

test.each<[string, (rig: Rig) => unknown, string[]]>([
  [
    "a hold",
    (rig) => rig.say("hold-requested", { scope: "pool", name: "workers", reason: "cables" }, { actor: "bob" }),
    ["recovery+off+on refuse hold: held by bob (pool workers): cables"],
  ],
  [
    "a hold on its Node",
    ({ world }) => Object.assign(world.machine("gpu-02").node, { hold: { reason: "fans" } }),
    ["recovery+off+on refuse hold: Node gpu-02 is annotated lightsout.dev/hold=fans"],
  ],
  [
    "a freeze",
    (rig) => rig.say("freeze-requested", { reason: "storm" }, { actor: "bob" }),
    ["recovery+off+on wait freeze: frozen by bob: storm"],
  ],
  [
    "a BMC that reports another serial",
    ({ world }) => Object.assign(world.machine("gpu-02").bmc, { identity: { serial: "OTHER" } }),
    [
      "recovery+off+on refuse identity: the BMC reports serial OTHER, but the inventory says SN7K3Q02: the BMC and the Node agree, so the mainboard may have been replaced",
    ],
  ],
  ["a pet", ({ world }) => Object.assign(world.machine("gpu-02").facts, { pet: true }), ["recovery+off ask pet: gpu-02 is declared a pet"]],
  [
    "a person who requested power off",
    (rig) => rig.runtime.ledger.change("gpu-02", (now) => ({ ...now, want: "off", by: "alice", why: "new fans" })),
    ["recovery refuse ledger: alice requested power off (new fans), so node-lost may not power it on"],
  ],
  [
    "trust ask",
    (rig) => rig.say("trust-changed", { scope: "machine", name: "gpu-02", trust: "ask" }),
    ["recovery ask trust: Automatic actions on gpu-02 need approval: its trust is ask"],
  ],
  [
    "a machine that runs Lightsout",
    ({ world }) => Object.assign(world.machine("gpu-02").facts, { carriesLightsout: true }),
    ["recovery+off refuse self-protection: it runs Lightsout or its event store. To do it anyway: --confirm gpu-02"],
  ],
  [
    "the only control plane",
    ({ world }) => Object.assign(world.machine("gpu-02").facts, { role: "control-plane" }),
    [expect.stringMatching(/^recovery wait quorum: /), expect.stringMatching(/^off refuse quorum: etcd could lose quorum/)] as string[],
  ],
])("objections are listed: %s", async (_, change, expected) => {
  const rig = await startRig({ machines: rack });
  await change(rig);
  expect(await against(rig, "gpu-02")).toEqual(expected);
});

test("a cluster that does not answer allows nothing but switching on", async () => {
  const rig = await startRig({ machines: rack });
  rig.world.api.reachable = false;
  const lines = await against(rig, "gpu-02");
  expect(lines.length).toBeGreaterThan(0);
  for (const line of lines) expect(line).toMatch(/^(recovery|recovery\+off|off) wait .*could not check/);
});

test("with trust observe a person sees the verdict of every other guard, including those that reserve something", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "observe" as const })) });
  await rig.runtime.reservations.reserve("machine/gpu-02", "run-1", rig.clock.now(), () => true);
  await rig.runtime.reservations.reserve("machine/gpu-02", "run-2", rig.clock.now(), () => true);
  const { guards } = rig.runtime;
  const found = await createPreflight(guards, rig.runtime.specs)("gpu-02");
  expect(found.map(({ against: acts, guard, says }) => [acts.join("+"), says, guard])).toEqual([
    ["recovery+off+on", "observe", "trust"],
    ["recovery", "wait", "budget"],
  ]);
});

test("shows which of inventory, BMC and Node identify the same machine", () => {
  const [a, b] = ["4c4c4544-0056-3510-8033-b7c04f4a4e32", "4c4c4544-0043-3010-8052-b4c04f564231"];
  const agree = (machine: { uuid?: string; serial?: string }, bmc?: { uuids: string[]; serial?: string }, systemUUID?: string) =>
    witnessesThatAgree(machine, bmc, systemUUID === undefined ? undefined : { systemUUID }).join("+");
  expect(agree({ uuid: a }, { uuids: [a] }, a)).toBe("inventory+BMC+Node");
  expect(agree({ uuid: a }, { uuids: [b] }, a)).toBe("inventory+Node");
  expect(agree({ uuid: a }, { uuids: [b] }, b)).toBe("BMC+Node");
  expect(agree({ uuid: a }, { uuids: [a] }, b)).toBe("inventory+BMC");
  expect(agree({ uuid: a }, { uuids: [a] })).toBe("inventory+BMC");
  expect(agree({ serial: "S1" }, { uuids: [a], serial: "s1" }, a)).toBe("inventory+BMC+Node");
  expect(agree({ uuid: a }, undefined, a)).toBe("inventory+Node");
  expect(agree({ uuid: a }, { uuids: [b] })).toBe("");
  const filler = "00000000-0000-0000-0000-000000000000";
  expect(agree({ uuid: filler }, { uuids: [filler] }, filler)).toBe("");
});
