import { z } from "zod";
import type { Incident, LedgerEntry } from "#events";
import { component } from "./component.ts";
import { obligation, runStatus, switched, verb } from "./run.ts";

const text = z.string().exactOptional();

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

const dated = z.strictObject({ at: z.number(), uptime: z.strictObject({ boot: z.string(), ms: z.number() }).exactOptional() });
const start = dated.extend({ sign: z.enum(["power", "bmc", "last-reset", "lease", "api-outage", "activity"]) });
const streak = start.extend({ count: z.int() }).exactOptional();

const life = z
  .strictObject({
    loss: text.describe("the incident or the outage of the Kubernetes API"),
    mark: z
      .strictObject({
        lease: text,
        power: z.enum(["on", "off", "silent"]).exactOptional(),
        lastReset: text,
        apiOutage: z.number().exactOptional().describe("when the last long outage of the Kubernetes API began; 0 if there was none"),
        signs: z.enum(["alive", "refusing", "none"]).exactOptional(),
        signalMoved: z.boolean().exactOptional(),
        activity: z
          .strictObject({ code: z.enum(["firmware", "bmc-busy", "bmc-booting"]), why: z.string() })
          .nullable()
          .exactOptional()
          .describe("an activity that rules out a power cycle"),
      })
      .describe("the last readings"),
    started: start.exactOptional().describe("the last sign of a start, which restarts the grace period"),
    starts: z.int().describe("how many starts have followed each other closely"),
    streaks: z
      .strictObject({ proven: streak, guessed: streak, activity: streak })
      .exactOptional()
      .describe("the last sign of each kind; the fifth of a kind in a row no longer restarts the grace period"),
    aliveSince: dated.exactOptional().describe("set while the machine shows signs of life"),
    silentSince: dated.exactOptional().describe("set while its BMC is silent"),
    longSilence: z
      .strictObject({ since: z.number(), hasStarted: z.boolean().exactOptional() })
      .exactOptional()
      .describe("its BMC was silent for 30 minutes, so forcing the machine off needs approval"),
    visit: z
      .strictObject({ since: z.number(), startedAt: z.number().exactOptional() })
      .exactOptional()
      .describe("a notification has sent a person to the machine; if it has started since, forcing it off needs approval"),
    graceMs: z.number(),
  })
  .describe("what the machine did while it was last unresponsive; times are Unix time in milliseconds");

export const ledgerEntry = component<LedgerEntry>()(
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
      answered: z
        .record(
          z.string(),
          z.strictObject({
            run: z.string(),
            at: z.number(),
            position: z.int(),
            last: z.strictObject({ at: z.number(), position: z.int() }).exactOptional().describe("the latest event since the restart"),
            asked: z.strictObject({ run: z.string(), function: z.string() }).exactOptional().describe("the run that asked to repeat it"),
          }),
        )
        .exactOptional()
        .describe("the last restart by each of the site's functions"),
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
      leftOff: z
        .strictObject({ run: z.string(), function: z.string(), event: z.string() })
        .exactOptional()
        .describe("the run that requested a power-off and then did not finish; it applies while `event` is the entry's event"),
      life: life.exactOptional(),
      switched: switched.exactOptional(),
      unsettled: z.strictObject({ run: z.string(), verb, settleMs: z.number(), inFlightMs: z.number().exactOptional() }).exactOptional(),
    })
    .describe("the desired power state of a machine, and the reasons not to act on it"),
);

export const incident = component<Incident>()(
  "Incident",
  z
    .strictObject({
      machine: z.string(),
      id: z.string(),
      state: z.enum(["open", "closed"]),
      reason: z.string(),
      openedAt: z.number(),
      openedPosition: z.number().describe("the event position when it was opened").exactOptional(),
      closedAt: z.number().exactOptional(),
      silentSince: z.number().exactOptional().describe("the last sign of life, which starts the grace period"),
      announced: z.literal(true).exactOptional().describe("its Node had announced a shutdown"),
      hasClaims: z.literal(true).exactOptional().describe("one of its workloads has a PersistentVolumeClaim"),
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
      manualFence: z
        .strictObject({
          stage: z.enum(["check", "unplug", "confirmed", "plug-in"]),
          cause: z.enum(["no-bmc", "silent-bmc", "silent-outlets", "failed-wake", "no-proof"]),
          run: z.string(),
          pods: z.array(z.string()).describe("the pods that wait for the fence"),
          obstacle: text.describe("why the fence is not allowed now"),
        })
        .exactOptional()
        .describe("what the recovery needs from an operator, if it cannot cut the power"),
      isRequested: z.literal(true).exactOptional().describe("an operator has requested the recovery"),
      fenceRequest: text.describe("the recovery that has asked an operator to unplug the machine"),
    })
    .describe("an unresponsive machine, from leaving Ready until its verified return; times are Unix time in milliseconds"),
);
