import controlPlaneLost from "#functions/control-plane/control-plane-lost.ts";
import quorumLost from "#functions/control-plane/quorum-lost.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import recover from "#functions/recovery/recover.ts";
import { startRig } from "../rig.ts";

export type Path = "node-lost" | "quorum, unasked" | "quorum, asked";

export const graceSeconds = 120;

/** A site whose `box` is recovered on this path. It boots in 100 s, and its BMC reports no boot progress. */
export async function startsSite(path: Path, { asks = path === "quorum, asked", watch = [], controlPlane = {}, ...options } = {}) {
  const isQuorum = path !== "node-lost";
  const name = isQuorum ? "cp-01" : "w-01";
  const machines = [{ name: "cp-01", role: "control-plane", pool: "control", ...controlPlane }, { name: "w-01" }, { name: "w-02" }];
  const rig = await startRig({
    machines: machines.map((one) => ({ ...one, talos: "v1.14.0", ...(asks && !isQuorum && { trust: "ask" }) })),
    etcd: true,
    patience: `${graceSeconds}s`,
    functions: [nodeLost, recover, quorumLost, controlPlaneLost],
    watch: ["recovery", "quorum-loss", ...watch],
    policy: { quorumLoss: asks ? "ask" : "power-cycle" },
    ...options,
  });
  const box = rig.world.machine(name);
  box.host.bootMs = 100_000;
  const bmc = { resets: 0, hasResetTime: true };
  const { of } = rig.ports.power;
  rig.ports.power.of = (...given) => ({
    ...of(...given),
    lastReset: () =>
      of(...given)
        .lastReset()
        .then(() => (bmc.hasResetTime ? String(bmc.resets) : undefined)),
  });
  const pass = (seconds: number) => rig.clock.sleep(seconds * 1000);
  const questions = async () => (await rig.worker.runs.open()).filter(({ status }) => status === "asking");
  await pass(130);
  return {
    rig,
    name,
    box,
    bmc,
    pass,
    questions,
    cuts: () => box.writes.filter(({ verb }) => verb === "force-off").length,
    async approveAll() {
      for (const { run } of await questions()) await rig.answer(run, true);
    },
    /** A reset that only the BMC's time of the last reset shows. */
    reset() {
      box.panic(0);
      bmc.resets += 1;
    },
  };
}

export type StartsSite = Awaited<ReturnType<typeof startsSite>>;
