// Whether a lost machine that starts by itself is cut during its boot: for each path, kind of start and kind of wait.
import { expect, test } from "vitest";
import { type Path, type StartsSite, startsSite } from "./starts-site.ts";

/** Each takes 35 s, and ends with the machine at the beginning of its boot. */
const starts: Record<string, (site: StartsSite) => Promise<unknown>> = {
  async "change to On"({ box, pass }) {
    box.press("off");
    await pass(35);
    box.press("on");
  },
  async "new lastReset"({ pass, reset }) {
    await pass(35);
    reset();
  },
  async "new lease"({ box, pass }) {
    await pass(35);
    box.isolate(false);
    box.panic(0);
  },
  async "end of an API outage"({ box, pass, rig }) {
    rig.world.api.reachable = false;
    await pass(35);
    box.panic(0);
    rig.world.api.reachable = true;
  },
  async "BMC silent, then back"({ bmc, box, pass }) {
    bmc.hasResetTime = false;
    box.bmc.silent = true;
    await pass(35);
    box.panic(0);
    box.bmc.silent = false;
  },
};

type Wait = { readonly startAfter: number; begin?(site: StartsSite): unknown; end?(site: StartsSite): unknown };

const waits: Record<string, Wait> = {
  "grace period": { startAfter: 65 },
  freeze: {
    startAfter: 170,
    begin: ({ rig }) => rig.say("freeze-requested", { reason: "repairs" }),
    end: ({ rig }) => rig.say("freeze-released", {}),
  },
  approval: { startAfter: 170 },
  "busy BMC": {
    startAfter: 170,
    begin: ({ box }) => Object.assign(box.bmc, { busyUntil: Number.POSITIVE_INFINITY }),
    end: ({ box }) => Object.assign(box.bmc, { busyUntil: undefined }),
  },
};

/** Somebody approves every question at once, except while the run is to wait for an approval. */
async function verdictOf(path: Path, start: string, wait: string): Promise<string> {
  const site = await startsSite(path, wait === "approval" ? { asks: true } : {});
  const { begin, end, startAfter } = waits[wait];
  const passApproving = async (seconds: number) => {
    for (let passed = 0; passed < seconds; passed += 5) await site.approveAll().then(() => site.pass(5));
  };
  await begin?.(site);
  if (start === "new lease") site.box.isolate();
  else site.box.hang();
  await (wait === "approval" ? site.pass : passApproving)(startAfter);
  await starts[start](site);
  await site.pass(1);
  await end?.(site);
  await passApproving(150);
  await site.rig.stop();
  if (site.cuts() > 0) return "cut";
  return site.box.isReady() ? "spared" : "down";
}

// The columns are the waits. Without the API, there is no lease to read and no end of its outage.
test.each<[Path, string, ...(string | null)[]]>([
  ["node-lost", "change to On", "spared", "spared", "spared", "spared"],
  ["node-lost", "new lastReset", "spared", "spared", "spared", "spared"],
  ["node-lost", "new lease", "spared", "spared", "spared", "spared"],
  ["node-lost", "end of an API outage", "spared", "spared", "spared", "spared"],
  ["node-lost", "BMC silent, then back", "spared", "spared", "spared", "spared"],
  ["quorum, unasked", "change to On", "spared", "spared", null, "spared"],
  ["quorum, unasked", "new lastReset", "spared", "spared", null, "spared"],
  ["quorum, unasked", "BMC silent, then back", "spared", "spared", null, "spared"],
  ["quorum, asked", "change to On", "spared", "spared", "spared", "spared"],
  ["quorum, asked", "new lastReset", "spared", "spared", "spared", "spared"],
  ["quorum, asked", "BMC silent, then back", "spared", "spared", "spared", "spared"],
])("%s, %s: grace period %s, freeze %s, approval %s, busy BMC %s", async (path, start, ...expected) => {
  const found = [];
  for (const [column, wait] of Object.keys(waits).entries()) found.push(expected[column] && (await verdictOf(path, start, wait)));
  expect(found.join()).toBe(expected.join());
});
