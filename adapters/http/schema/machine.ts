import { z } from "zod";
import type { Way } from "#adapters/operator/machines.ts";
import { type MachineStatus, nodeStates, statusStates } from "#adapters/operator/status.ts";
import type { Incident, LedgerEntry } from "#events";
import type { DrillRow, InventoryEntry, MachineRow, MachineVersions, Objection, PlannedRun, Why } from "../../operator/port.ts";
import { component } from "./component.ts";
import { crashSummary } from "./crashes.ts";
import { diagnosis } from "./diagnosis.ts";
import { attentionEntry, refusedBoot } from "./fleet.ts";
import { hardwareRow } from "./hardware.ts";
import { readiness } from "./readiness.ts";
import { queued, rolloutTable } from "./rollout.ts";
import { obligation, runStatus, runSummary, story, switched, timestamp, verb, verdict } from "./run.ts";

const text = z.string().exactOptional();

/** The trust level that was set, and the one in force now. */
const trusted = {
  trust: z.string(),
  trustInForce: z.string().describe("the level in force: auto without a valid drill counts as ask"),
  trustWhy: text.describe("why a lower level is in force than was set"),
};

const drill = component<DrillRow>()(
  "Drill",
  z
    .strictObject({
      at: timestamp,
      run: z.string(),
      offMs: z.number(),
      bootMs: z.number(),
      gpus: z.int(),
      lapsed: text.describe("why it no longer counts"),
    })
    .describe("the last drill that a machine has passed"),
);

const objection = component<Objection>()(
  "Objection",
  z
    .strictObject({
      against: z.array(z.enum(["recovery", "off", "on"])),
      guard: z.string(),
      says: z.string(),
      code: text.describe("tells the guard's reasons apart, such as asleep; the guard's name if it gives no code"),
      reason: z.string(),
    })
    .describe("why a guard would block an act that nobody has asked for yet"),
);

const way = component<Way>()(
  "Way",
  z
    .strictObject({
      key: z.enum(["bmc", "mains"]),
      name: z.string().describe("the kind of the bmc, or the outlets"),
      can: z.array(z.string()),
      proves: z.array(z.string()),
      limits: z.array(z.string()),
    })
    .describe("one power method of a machine, and what it can do and prove, in words for people"),
);

const status = component<MachineStatus>()(
  "MachineStatus",
  z
    .strictObject({
      state: z.enum(statusStates).describe("the first of `states`"),
      states: z.array(z.enum(statusStates)).describe("all that hold, the most important first; later releases may add states"),
      power: z.enum(["on", "off", "unknown"]),
      node: z.enum(nodeStates).describe("silent: its kubelet does not report; unknown: the cluster does not answer"),
      left: z.array(obligation.shape.kind).describe("what runs have set on it and no run will undo"),
      diagnosis: diagnosis.exactOptional(),
    })
    .describe("the status of a machine, from the latest facts about it"),
);

const version = z.strictObject({ running: text, declared: text });

const versions = component<MachineVersions>()(
  "MachineVersions",
  z
    .strictObject({
      talos: version,
      kubernetes: version.describe("that of its kubelet"),
      lastKnown: z.literal(true).exactOptional().describe("it does not serve now: `running` is what it ran when it was last seen"),
      drift: text.describe("set only if it runs another version than the declared one; for people"),
    })
    .describe("what a machine runs, and what is declared for it"),
);

export const inventoryEntry = component<InventoryEntry>()(
  "InventoryEntry",
  z.strictObject({ name: z.string(), pool: z.string(), rack: text }).describe("a machine of the inventory"),
);

export const machineRow = component<MachineRow>()(
  "Machine",
  z
    .strictObject({
      name: z.string(),
      role: z.string(),
      pool: z.string(),
      rack: text,
      node: z.string(),
      status,
      ready: z.string().describe("the Node's Ready as last seen"),
      bmc: z.string(),
      powerState: z.enum(["on", "off", "unknown"]),
      power: z.string().describe("the power state as the BMC last reported it, or why it is not known"),
      identity: z.enum(["agrees", "contradicts", "cannot-tell"]).describe("whether BMC, Node and inventory agree on which machine it is"),
      agree: z.array(z.enum(["inventory", "BMC", "Node"])).describe("which of the three name the same machine"),
      identityDetail: z.string(),
      witnesses: z
        .strictObject({ inventory: text, bmc: text, node: text })
        .describe("what each of them says, as uuid … or serial …; absent if it reports nothing"),
      canProveOff: z.boolean(),
      noLight: z.literal(true).exactOptional(),
      ways: z.array(way),
      pinned: text.describe("SHA-256 of its BMC's certificate, if that was trusted on first use"),
      ...trusted,
      drill: drill.exactOptional(),
      gpus: z.string(),
      versions: versions.exactOptional(),
      queued: queued.exactOptional(),
      hardware: hardwareRow.exactOptional(),
      want: z.string().exactOptional(),
      asleep: z.literal(true).exactOptional().describe("it is off, and whoever needs it may wake it"),
      holds: z.array(z.string()).describe("all holds on it"),
      quarantine: z.string().exactOptional(),
      incident: z.string().exactOptional(),
      left: z.array(z.string()).describe("what runs have set on it and no run will undo"),
      run: z.string().exactOptional().describe("the run that has claimed it"),
      objections: z.array(objection).describe("the current objections of guards to acts on it"),
      readiness: readiness.exactOptional(),
    })
    .describe("a machine as last seen"),
);

const want = z.enum(["on", "off"]);
type DesiredPower = NonNullable<LedgerEntry["before"]>;

const desiredPower = component<DesiredPower>()(
  "DesiredPower",
  z
    .strictObject({
      want: want.exactOptional(),
      asleep: z.literal(true).exactOptional().describe("it is off, and whoever needs it may wake it"),
      shed: z
        .lazy((): z.ZodType<DesiredPower> => desiredPower)
        .exactOptional()
        .describe("set while it is off because of a battery: the desired power to restore afterwards"),
      why: text,
      by: text,
      since: text,
      event: text,
      removed: z.literal(true).exactOptional().describe("set once `lightsout remove` has deleted its Node"),
      partly: text.describe("set if it was carried out only in part: how its run ended"),
      emitted: z.literal(true).exactOptional().describe("a run has set it, not a person"),
      before: z.lazy((): z.ZodType<DesiredPower> => desiredPower).exactOptional(),
    })
    .describe("the power state that a machine should have; `before` is restored if the run for `event` does nothing"),
);

const ledgerEntry = component<LedgerEntry>()(
  "LedgerEntry",
  z
    .strictObject({
      ...desiredPower.shape,
      machine: z.string(),
      quarantine: z
        .strictObject({
          reason: z.string(),
          run: z.string(),
          since: z.string(),
          after: z
            .enum(["guard", "os-restart"])
            .exactOptional()
            .describe("a guard has asked for it, or a restart through the operating system has failed"),
          failedCheck: z.literal(true).exactOptional().describe("it has failed its proof, so an order to check it passes"),
          notBooted: z.literal(true).exactOptional().describe("the run has waited in vain for a boot, so a hard order passes"),
        })
        .exactOptional(),
      oldEtcd: z
        .strictObject({ snapshot: z.string() })
        .exactOptional()
        .describe("it was off when etcd was restored from this snapshot, and is kept off"),
      revival: z
        .strictObject({ run: z.string(), at: z.string() })
        .exactOptional()
        .describe("the run that cut its mains while its BMC was silent"),
      turn: text,
      left: z
        .strictObject({ run: z.string(), obligations: z.array(obligation), before: z.array(z.string()).exactOptional() })
        .exactOptional()
        .describe("what a run left set, for the next run on the machine"),
      anew: z
        .strictObject({ run: z.string(), function: z.string(), position: z.number(), ended: z.number().exactOptional() })
        .exactOptional()
        .describe("the run that last restarted it"),
      cut: z
        .strictObject({
          run: z.string(),
          function: z.string(),
          position: z.number(),
          at: z.string(),
          ended: runStatus,
          over: z.literal(true).exactOptional().describe("it has been on since"),
        })
        .exactOptional()
        .describe("the run that last ended with the machine switched off"),
      switched: switched.exactOptional(),
      unsettled: z.strictObject({ run: z.string(), verb, settleMs: z.number(), inFlightMs: z.number().exactOptional() }).exactOptional(),
    })
    .describe("the power state that a machine should have, and the reasons not to act on it"),
);

const incident = component<Incident>()(
  "Incident",
  z
    .strictObject({
      machine: z.string(),
      id: z.string(),
      state: z.enum(["open", "closed"]),
      reason: z.string(),
      openedAt: z.number(),
      closedAt: z.number().exactOptional(),
      silentSince: z.number().exactOptional().describe("its last sign of life, from which patience counts"),
      announced: z.literal(true).exactOptional().describe("its Node had announced a shutdown"),
      lastLease: text.describe("the last renewal of its lease, if it was proven off while its Node still said Ready"),
      round: z.int(),
      bootID: text,
      doubt: text.describe("why a person is asked before anything is done about it"),
      last: z
        .strictObject({ run: z.string(), why: z.string(), status: runStatus.exactOptional() })
        .exactOptional()
        .describe("the last recovery, if it did not succeed"),
      ended: z.strictObject({ why: z.string(), at: z.number() }).exactOptional().describe("a person has ended its recovery"),
      position: z
        .int()
        .exactOptional()
        .describe("the position in the events when it was opened, or when a person last ordered the machine back"),
      workloads: z.array(z.string()).exactOptional(),
      suspects: z.array(z.string()).exactOptional().describe("workloads that could have taken it down"),
      newcomers: z.array(z.string()).exactOptional().describe("workloads with a pod that had arrived only minutes before"),
    })
    .describe("a lost machine, from leaving Ready until its verified return; times are milliseconds since 1970"),
);

export const why = component<Why>()(
  "Why",
  z
    .strictObject({
      machine: z.string(),
      now: timestamp.describe("when this was seen, by the server's clock"),
      attention: z.array(attentionEntry).describe("what needs a person on this machine"),
      ledger: ledgerEntry,
      ways: z.array(way),
      incident: incident.exactOptional(),
      silence: z
        .strictObject({ since: timestamp, until: timestamp.describe("when its recovery begins, if it stays silent") })
        .exactOptional()
        .describe("set while Lightsout gives a silent machine time to come back by itself"),
      ...trusted,
      holds: z.array(z.string()),
      frozen: text,
      attested: text.describe("who stated that it is off, if its BMC cannot report that"),
      timedWakes: z.array(z.string()).exactOptional().describe("the wakes that were ordered for a time"),
      drill: drill.exactOptional(),
      failover: z
        .strictObject({
          hungMs: z.number(),
          offMs: z.number().exactOptional(),
          signal: text.describe("the kind of its calibrated boot signal"),
          text: z.string(),
          shorten: z.array(z.string()),
        })
        .exactOptional()
        .describe("the expected time from a failure until its pods are deleted, and how to shorten it"),
      status: status.exactOptional(),
      readiness: readiness.exactOptional(),
      versions: versions.exactOptional(),
      lastCrash: crashSummary.exactOptional().describe("its last unplanned outage"),
      refusedBoots: z.array(refusedBoot).describe("who asked to boot as this machine when it was last armed, and was refused"),
      left: z.array(z.string()).describe("what runs have set on it and no run will undo"),
      silent: z.array(z.string()).describe("what did not answer in time and is missing here"),
      runs: z
        .array(
          z.strictObject({
            summary: runSummary,
            ...story,
            verdicts: z.array(verdict),
            act: z.strictObject({ step: z.string(), verb: verb.exactOptional(), at: timestamp }).exactOptional(),
            ended: text,
          }),
        )
        .describe("the runs that have not ended and the newest of the others, with what the guards said last"),
      answer: z.string().describe("the answer in one sentence"),
    })
    .describe("why something was or was not done to a machine"),
);

export const plannedRun = component<PlannedRun>()(
  "PlannedRun",
  z
    .strictObject({
      function: z.string(),
      steps: z.array(
        z.strictObject({
          step: z.string(),
          what: z.string(),
          found: z.unknown().exactOptional().describe("what the step has read"),
          says: z.string().exactOptional().describe("`found` in words; for people"),
          assumed: z.literal(true).exactOptional().describe("the step was not executed"),
          verdicts: z.array(verdict).exactOptional(),
        }),
      ),
      ways: z.array(way).exactOptional(),
      rollout: rolloutTable.exactOptional(),
      stops: text.describe("where it would stop, and why; absent if it would complete"),
      fails: text.describe("the part of `stops` that no guard has said"),
      needless: text.describe("why it would have nothing to do"),
    })
    .describe("what a function would do for this event now"),
);
