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
import { obligation, runStatus, runSummary, story, switched, timestamp, titled, verb, verdict } from "./run.ts";

const text = z.string().exactOptional();

/** The trust level that was set, and the one in force now. */
const trusted = {
  trust: z.string(),
  trustInForce: z.string().describe("the effective level: auto without a valid drill is treated as ask"),
  trustWhy: text.describe("why the effective level is lower than the configured level"),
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
      untested: z
        .array(z.enum(["force-off", "outlets"]))
        .readonly()
        .describe("what the drill did not test")
        .exactOptional(),
      lapsed: text.describe("why the drill is no longer valid"),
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
      code: text.describe("the guard's reason code, such as asleep; defaults to the guard's name"),
      reason: z.string(),
    })
    .describe("why a guard would block an action if it were requested now"),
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
    .describe("a power method of a machine, and what it can do and verify, as display text"),
);

const status = component<MachineStatus>()(
  "MachineStatus",
  z
    .strictObject({
      state: z.enum(statusStates).describe("the first of `states`"),
      states: z.array(z.enum(statusStates)).describe("all states that apply, most important first; later releases may add states"),
      power: z.enum(["on", "off", "unknown"]),
      node: z.enum(nodeStates).describe("silent: the kubelet is not reporting; unknown: the cluster is not responding"),
      left: z.array(obligation.shape.kind).describe("changes that runs left on the machine and that need manual cleanup"),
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
      kubernetes: version.describe("the kubelet version"),
      lastKnown: z.literal(true).exactOptional().describe("the machine is not in service, so `running` is the last observed version"),
      drift: text.describe("display text; set only if the running version differs from the declared version"),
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
      ready: z.string().describe("the Node's last observed Ready condition"),
      bmc: z.string(),
      powerState: z.enum(["on", "off", "unknown"]),
      power: z.string().describe("the power state as the BMC last reported it, or why it is not known"),
      identity: z.enum(["agrees", "contradicts", "cannot-tell"]).describe("whether BMC, Node and inventory agree on which machine it is"),
      agree: z.array(z.enum(["inventory", "BMC", "Node"])).describe("which of the three sources identify the same machine"),
      identityDetail: z.string(),
      witnesses: z
        .strictObject({ inventory: text, bmc: text, node: text })
        .describe("the identity from each source, as uuid … or serial …; absent if the source reports none"),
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
      offReason: z.string().exactOptional().describe("why the machine is meant to stay off, and who requested that"),
      asleep: z.literal(true).exactOptional().describe("the machine is off and can be woken on demand"),
      holds: z.array(z.string()).describe("all holds on the machine"),
      quarantine: z.string().exactOptional(),
      incident: z.string().exactOptional(),
      left: z.array(z.string()).describe("changes that runs left on the machine and that need manual cleanup"),
      run: z.string().exactOptional().describe("the run that has claimed the machine"),
      objections: z.array(objection).describe("why guards would currently block actions on the machine"),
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
      asleep: z.literal(true).exactOptional().describe("the machine is off and can be woken on demand"),
      shed: z
        .lazy((): z.ZodType<DesiredPower> => desiredPower)
        .exactOptional()
        .describe("set while the machine is shut down to save battery: the desired power state to restore afterwards"),
      why: text,
      by: text,
      since: text,
      event: text,
      type: text.describe("the type of that event"),
      removed: z.literal(true).exactOptional().describe("set once `lightsout remove` has deleted its Node"),
      partly: text.describe("how the run ended, if the request was only partly carried out"),
      emitted: z.literal(true).exactOptional().describe("set by a run, not by an operator"),
      before: z.lazy((): z.ZodType<DesiredPower> => desiredPower).exactOptional(),
    })
    .describe("the desired power state of a machine; `before` is restored if the run for `event` does nothing"),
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
            .describe("a guard requested the quarantine, or a restart through the operating system failed"),
          failedCheck: z.literal(true).exactOptional().describe("the machine failed verification, so a request to check it is allowed"),
          lostCordon: z.literal(true).exactOptional().describe("the run left the Node cordoned, and someone else has removed that cordon"),
          notBooted: z.literal(true).exactOptional().describe("the run timed out waiting for a boot, so a request with `hard` is allowed"),
        })
        .exactOptional(),
      oldEtcd: z
        .strictObject({ snapshot: z.string() })
        .exactOptional()
        .describe("the machine was off when etcd was restored from this snapshot, and is kept off"),
      revival: z
        .strictObject({ run: z.string(), at: z.string() })
        .exactOptional()
        .describe("the run that turned off the machine's outlets while its BMC was not responding"),
      turn: text,
      left: z
        .strictObject({ run: z.string(), obligations: z.array(obligation), before: z.array(z.string()).exactOptional() })
        .exactOptional()
        .describe("pending cleanup for the next run on the machine"),
      anew: z
        .strictObject({ run: z.string(), function: z.string(), position: z.number(), ended: z.number().exactOptional() })
        .exactOptional()
        .describe("the run that last restarted the machine"),
      cut: z
        .strictObject({
          run: z.string(),
          function: z.string(),
          position: z.number(),
          at: z.string(),
          ended: runStatus,
          over: z.literal(true).exactOptional().describe("the machine has been on since then"),
        })
        .exactOptional()
        .describe("the last run that ended with the machine powered off"),
      switched: switched.exactOptional(),
      unsettled: z.strictObject({ run: z.string(), verb, settleMs: z.number(), inFlightMs: z.number().exactOptional() }).exactOptional(),
    })
    .describe("the desired power state of a machine, and the reasons not to act on it"),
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
      silentSince: z.number().exactOptional().describe("the last sign of life, which starts the grace period"),
      announced: z.literal(true).exactOptional().describe("its Node had announced a shutdown"),
      lastLease: text.describe("the last lease renewal, if the machine was confirmed off while its Node was still Ready"),
      round: z.int(),
      bootID: text,
      doubt: text.describe("why the recovery needs approval"),
      last: z
        .strictObject({ run: z.string(), why: z.string(), status: runStatus.exactOptional() })
        .exactOptional()
        .describe("the last recovery, if it did not succeed"),
      ended: z.strictObject({ why: z.string(), at: z.number() }).exactOptional().describe("an operator stopped the recovery"),
      position: z
        .int()
        .exactOptional()
        .describe("the position in the event log when the incident was opened, or when an operator last requested the machine's return"),
      workloads: z.array(z.string()).exactOptional(),
      suspects: z.array(z.string()).exactOptional().describe("workloads that could have caused the failure"),
      newcomers: z.array(z.string()).exactOptional().describe("workloads with a pod that arrived minutes before the failure"),
    })
    .describe("an unresponsive machine, from leaving Ready until its verified return; times are Unix time in milliseconds"),
);

export const why = component<Why>()(
  "Why",
  z
    .strictObject({
      machine: z.string(),
      now: timestamp.describe("when this was observed, in server time"),
      attention: z.array(attentionEntry).describe("the machine's problems that need attention"),
      ledger: ledgerEntry,
      ways: z.array(way),
      incident: incident.exactOptional(),
      silence: z
        .strictObject({ since: timestamp, until: timestamp.describe("when recovery starts if the machine is still not responding") })
        .exactOptional()
        .describe("set during the grace period of an unresponsive machine"),
      ...trusted,
      holds: z.array(z.string()),
      frozen: text,
      attested: text.describe("who confirmed that the machine is off, if its BMC cannot report that"),
      timedWakes: z.array(z.string()).exactOptional().describe("the machine's timed wakes"),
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
      refusedBoots: z
        .array(refusedBoot)
        .describe("clients that tried to boot as this machine and were refused when network boot was last enabled"),
      left: z.array(z.string()).describe("changes that runs left on the machine and that need manual cleanup"),
      silent: z.array(z.string()).describe("the sources that timed out and are missing from this response"),
      runs: z
        .array(
          z.strictObject({
            summary: runSummary,
            ...story,
            verdicts: z.array(verdict),
            act: z.strictObject({ step: z.string(), title: titled.title, verb: verb.exactOptional(), at: timestamp }).exactOptional(),
            ended: text,
          }),
        )
        .describe("unfinished and recently finished runs, with the latest guard verdicts"),
      answer: z.string().describe("a one-sentence summary"),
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
          ...titled,
          what: z.string(),
          found: z.unknown().exactOptional().describe("what the step has read"),
          says: z.string().exactOptional().describe("`found` as display text"),
          assumed: z.literal(true).exactOptional().describe("the step was not executed"),
          verdicts: z.array(verdict).exactOptional(),
        }),
      ),
      ways: z.array(way).exactOptional(),
      rollout: rolloutTable.exactOptional(),
      stops: text.describe("where the run would stop, and why; absent if it would complete"),
      fails: text.describe("the part of `stops` that does not come from a guard"),
      needless: text.describe("why the run would have nothing to do"),
    })
    .describe("what a function would do for this event now"),
);
