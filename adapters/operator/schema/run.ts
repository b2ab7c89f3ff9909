import { z } from "zod";
import type { ActVerb, Obligation, RunOutcome, RunSummary, Switched, Verdict } from "#events";
import { component, type Infer, named } from "./component.ts";

/** A time as in every response: ISO 8601, in UTC. */
export const timestamp = z.iso.datetime();

/** What can be done to a machine. */
export const verb = component<ActVerb>()(
  "ActVerb",
  z
    .enum([
      ...(["power-on", "power-off", "force-off", "reset", "boot-once", "reset-controller", "cordon", "taint-out-of-service"] as const),
      ...(["os-reboot", "os-shutdown", "os-reset", "apply-config", "configure", "bootstrap", "upgrade", "rollback"] as const),
      ...(["etcd-remove-member", "delete-node", "approve-serving", "settle-node", "mains-off", "mains-on", "service-restart"] as const),
      ...(["flash", "set-bios"] as const),
    ])
    .describe(
      "power-off shuts down; force-off forces the power off; mains-… turn an outlet on or off; os-… go to the operating system, and os-reset wipes it",
    ),
);

/** How a run ended. */
export const runStatus = z.enum(["ok", "failed", "refused", "observed", "denied", "cancelled", "superseded"]);

export const outcomeCode = z
  .enum(["unanswered", "needless", "unknown-gpu", "rolled-back", "not-booted", "check-failed", "rejected", "not-cold"])
  .exactOptional()
  .describe("distinguishes outcomes with the same status; later releases may add codes");

export const runResult = z.string().exactOptional().describe("what a successful run changed or found, as display text");

export const switched = component<Switched>()(
  "Switched",
  z
    .strictObject({ to: z.enum(["on", "off", "unknown"]), at: timestamp, function: z.string().exactOptional() })
    .describe("the power state that a run observed after changing it"),
);

/** The fields of a run's end that say how its function behaved. */
export const conduct = {
  fault: z
    .strictObject({ kind: z.enum(["error", "loop", "budget"]), functions: z.array(z.string()), sender: z.string().exactOptional() })
    .exactOptional()
    .describe("the functions or the program that this outcome identifies as faulty"),
  idle: z.literal(true).exactOptional().describe("the function was not called, or it ignored the end of another run"),
};

export const outcome = component<RunOutcome>()(
  "RunOutcome",
  z
    .strictObject({
      status: runStatus,
      code: outcomeCode,
      detail: z.string().exactOptional().describe("display text"),
      result: runResult,
      ...conduct,
    })
    .describe("how a run ended"),
);

export const obligation = component<Obligation>()(
  "Obligation",
  z
    .strictObject({
      kind: z.enum([
        "cordon",
        "out-of-service-taint",
        "boot-override",
        "arm",
        "half-installed",
        "pending-upgrade",
        "no-mains",
        "no-gpu-pods",
      ]),
      machine: z.string(),
      outlets: z.array(z.string()).readonly().exactOptional().describe("for no-mains: the outlets that were turned off"),
      bootId: z.string().exactOptional().describe("for pending-upgrade: the boot in which the system was installed"),
      undo: z.string().describe("the command for manual cleanup"),
      run: z.string().exactOptional().describe("the run that set it, if another run has since taken it over"),
    })
    .describe("pending cleanup: a change that a run must undo"),
);

export const verdict = component<Verdict>()(
  "Verdict",
  z
    .strictObject({
      guard: z.string(),
      says: z.enum(["allow", "wait", "ask", "refuse", "observe"]),
      code: z.string().exactOptional().describe("the guard's reason code"),
      reason: z.string(),
      quarantine: z.boolean().exactOptional(),
      about: z.array(z.string()).exactOptional().describe("with `ask`: the items that an approval covers; defaults to the reason"),
      behind: z.string().exactOptional().describe("with `wait`: the run that must finish first"),
      outage: z.literal(true).exactOptional().describe("with `wait`: the guard needs the Kubernetes API, which is not responding"),
    })
    .describe("a guard's verdict before an action"),
);

/** The fields that say how a step is shown. */
export const titled = {
  title: z.string().exactOptional().describe("the display title of the step; unlike its name, it may change with any release"),
  bookkeeping: z.literal(true).exactOptional().describe("the step is hidden by default while it succeeds and changes no machine"),
  rawResult: z.literal(true).exactOptional().describe("the step's result is internal data, and is hidden by default"),
};

export const runSummary = component<RunSummary>()(
  "RunSummary",
  z
    .strictObject({
      run: z.string(),
      function: z.string(),
      key: z.string().describe("the run's subject, usually a machine"),
      subject: z.string(),
      event: z.strictObject({
        type: z.string(),
        id: z.string(),
        source: z.string(),
        lsowner: z.literal("site").exactOptional().describe("set if it is the site's own event with the name of a built-in one"),
      }),
      worker: z.string(),
      status: z.enum(["queued", "running", "waiting", "asking", "parked", "finished"]),
      reason: z.string(),
      outcome: outcome.exactOptional(),
      guard: z.string().exactOptional().describe("the guard that is blocking the run"),
      overdue: z.array(z.string()).exactOptional().describe("set if the run's sleeps outlast its timeout: its key and its machines"),
      stalled: z.string().exactOptional().describe("the error of the device for which a recovery waits"),
      hadNoEffect: z.literal(true).exactOptional().describe("the step at which the run is parked has certainly had no effect"),
      behind: z.string().exactOptional().describe("the run that must finish first"),
      step: z.string().exactOptional(),
      title: titled.title,
      nextWake: timestamp.exactOptional().describe("the latest time of the run's next check"),
      startedAt: timestamp,
      updatedAt: timestamp,
      switched: switched.exactOptional(),
      obligations: z.array(obligation),
      entries: z.int().exactOptional(),
    })
    .describe("one execution of a function for one event"),
);

const cause = named(
  "RunCause",
  z
    .strictObject({
      is: z.enum(["person", "lightsout", "program", "run"]).describe("run: another run; program: an alert, a webhook or a message on NATS"),
      by: z.string().describe("the original requester (a person or a part of Lightsout), even if another run started this run"),
      reason: z.string().exactOptional().describe("the reason that was given with the event"),
      parent: z.string().exactOptional().describe("the id of the run that started this run"),
      text: z.string().describe("display text, such as `requested by alex: new firmware`; includes the parent run's cause"),
    })
    .describe("who or what started a run"),
);

/** A run as it is described to people, in the same words in every interface. */
const runStory = z.strictObject({
  cause,
  says: z
    .string()
    .describe("one sentence on what the run is doing or how it ended, such as `gpu-01 was upgraded: Talos v1.13.9 to v1.14.0`"),
});

/** The fields of a story, for a response that may lack them. */
export const story = { cause: cause.exactOptional(), says: runStory.shape.says.exactOptional() };

export type RunCause = Infer<typeof cause>;
export type RunStory = Infer<typeof runStory>;
