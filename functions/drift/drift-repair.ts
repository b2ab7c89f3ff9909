import { type Act, driftFound, isDecidedByPerson, resolvedIf, type Step } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { beginningAnew } from "../shared/steps/bring-back.ts";
import { noteSleep } from "../shared/steps/sleeper.ts";
import { driftText } from "./steps/drift.ts";
import { agreeToEvict, unlessItEvictsMore } from "./steps/evicting.ts";
import { settleNode } from "./steps/settle.ts";

/** Repair what the policy allows: the Node's labels and taints. Everything else is only reported. */
export default defineRunbook(
  {
    id: "drift-repair",
    revision: 7,
    ifInterrupted: beginningAnew,
    on: driftFound,
    acts: ["settle-node"],
    timeout: "30m",
    traits: {
      operation: "a drift correction",
      worksOn: "cluster-records",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      phrases: ["is having its drift corrected", "had its drift corrected", "was not changed"],
    },
  },
  async ({ event, step, ports }) => {
    const { drift, machine } = event.data;
    const allowed = ports.policy.drift.repair.filter((may) => drift.some(({ of }) => of === may));
    const leave = (why: string) => step.endsAs("needless", why);
    const others = drift.filter(({ of }) => !allowed.some((may) => may === of));
    const remains = others.length === 0 ? undefined : `it runs ${others.map(driftText).join(", ")}`;
    if (allowed.length === 0) return leave(remains ?? "nothing differs");
    if (await noteSleep(machine, step, ports)) return leave("it is asleep");
    const repair = settleNode(machine, allowed, ports);
    const { is } = await step.read("see whether it still differs", async (signal) => ({ ...(await repair.observe(signal)) }));
    if (is === "done") return leave(remains ?? "it no longer differs");
    for (let times = 1; ; times += 1) {
      const again = times === 1 ? "" : ` (${times})`;
      const act = allowed.includes("taints") ? unlessItEvictsMore(repair, await agreeToEvict(machine, again, step, ports), ports) : repair;
      if (times === 1 && !(await agreeToRepeat(repair, allowed, step, ports))) return leave(remains ?? "it no longer differs");
      const { code } = await step.act(`put ${allowed.join(" and ")} right${again}`, act, { attempts: 5 });
      if (code !== "evicts-more") return step.endsAs(undefined, `its ${allowed.join(" and ")}${remains ? `; ${remains}` : ""}`);
    }
  },
);

type Aspects = readonly ("labels" | "taints")[];

/** How many times a day a Node is repaired without approval. */
const maxRepairsPerDay = 3;

/** If another program keeps changing the same values, an operator decides which values are right. Returns false if the drift has ended. */
async function agreeToRepeat({ machine, observe }: Act, what: Aspects, step: Step, ports: Ports): Promise<boolean> {
  const times = await step.read("see how often it was put right in a day", async () => (await ports.history.repairs(machine)).done);
  if (times < maxRepairsPerDay) return true;
  const writers = await step.read("see who else writes it", async (signal) => {
    const found = await Promise.all(what.map((one) => ports.cluster.writersOf(machine, one, signal)));
    return [...new Set(found.flat())];
  });
  const others = writers.length === 0 ? "" : `. Other writers: ${writers.join(", ")}`;
  const ask = `The ${what.join(" and ")} of ${machine} were corrected ${times} times in a day, and have drifted again${others}. Correct them again?`;
  const needless = resolvedIf(async (signal) => (await observe(signal)).is === "done");
  const { by } = await step.approve("put it right again", { ask, plan: { machine, times, writers }, within: "24h", needless });
  return isDecidedByPerson({ who: by });
}
