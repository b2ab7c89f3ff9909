import { z } from "zod";
import { nodeStates, statusStates } from "../status.ts";
import { type Infer, named } from "./component.ts";
import { diagnosis } from "./diagnosis.ts";
import { hardwareRow } from "./hardware.ts";
import { readiness } from "./readiness.ts";
import { outForRepair } from "./repair.ts";
import { queued } from "./rollout.ts";
import { obligation, timestamp } from "./run.ts";

const text = z.string().exactOptional();

/** The trust level that was set, and the one in force now. */
export const trusted = {
  trust: z.string(),
  trustInForce: z.string().describe("the effective level: auto without a valid drill is treated as ask"),
  trustWhy: text.describe("why the effective level is lower than the configured level"),
};

export const drill = named(
  "Drill",
  z
    .strictObject({
      at: timestamp,
      run: z.string(),
      offMs: z.number(),
      bootMs: z.number(),
      gpus: z.int(),
      requestMs: z.number().describe("the typical time of one request to the BMC").exactOptional(),
      untested: z
        .array(z.enum(["force-off", "outlets"]))
        .readonly()
        .describe("what the drill did not test; the drill is still valid")
        .exactOptional(),
      lapsed: text.describe("why the drill is no longer valid: the machine, its BMC's firmware or its address has changed"),
    })
    .describe("the last drill that a machine has passed"),
);

const objection = named(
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

export const way = named(
  "Way",
  z
    .strictObject({
      key: z.enum(["bmc", "mains"]).describe("the method's key in lightsout.yaml"),
      name: z.string().describe("the kind of the bmc, or the outlets"),
      can: z.array(z.string()),
      proves: z.array(z.string()),
      limits: z.array(z.string()).describe("where the method falls short of a full BMC"),
    })
    .describe("a power method of a machine, and what it can do and verify, as display text"),
);

export const status = named(
  "MachineStatus",
  z
    .strictObject({
      state: z.enum(statusStates).describe("the first of `states`"),
      states: z.array(z.enum(statusStates)).describe("all states that apply, most important first; later releases may add states"),
      power: z.enum(["on", "off", "unknown"]),
      node: z.enum(nodeStates).describe("silent: the kubelet is not reporting; unknown: the cluster is not responding"),
      left: z.array(obligation.shape.kind).describe("changes that runs left on the machine and that need manual cleanup"),
      // Absent if the machine is in service or meant to be off, or if the cluster is not responding.
      diagnosis: diagnosis.exactOptional(),
      outForRepair: outForRepair.exactOptional(),
    })
    .describe("the status of a machine, from the latest facts about it; every interface shows it in its own words"),
);

/** One program's version, such as `v1.13.9`. A version that is unknown or not declared is absent. */
const version = z.strictObject({ running: text, declared: text });

export const versions = named(
  "MachineVersions",
  z
    .strictObject({
      talos: version,
      kubernetes: version.describe("the kubelet version"),
      lastKnown: z.literal(true).exactOptional().describe("the machine is not in service, so `running` is the last observed version"),
      drift: text.describe(
        "display text; set only if the running version differs from the declared version, such as `runs Talos v1.14.0, but v1.13.9 is declared`",
      ),
    })
    .describe("what a machine runs, and what is declared for it"),
);

export const inventoryEntry = named(
  "InventoryEntry",
  z
    .strictObject({
      name: z.string(),
      pool: z.string(),
      rack: text,
      hypervisor: z.literal(true).exactOptional().describe("a command for its pool or rack leaves it out"),
    })
    .describe("a machine of the inventory"),
);

const machineRow = named(
  "Machine",
  z
    .strictObject({
      name: z.string(),
      role: z.string(),
      pool: z.string(),
      rack: text,
      node: z.string(),
      status,
      ready: z.string().describe("the Node's last observed Ready condition; unknown while the Kubernetes API cannot be read"),
      bmc: z.string(),
      powerState: z.enum(["on", "off", "unknown"]),
      power: z.string().describe("the power state as the BMC last reported it, or why it is not known"),
      identity: z.enum(["agrees", "contradicts", "cannot-tell"]).describe("whether BMC, Node and inventory agree on which machine it is"),
      agree: z
        .array(z.enum(["inventory", "BMC", "Node"]))
        .describe("which of the three sources identify the same machine: all, two or none"),
      identityDetail: z.string(),
      witnesses: z
        .strictObject({ inventory: text, bmc: text, node: text })
        .describe("the identity from each source, as uuid … or serial …; absent if the source reports none"),
      canProveOff: z.boolean(),
      noLight: z.literal(true).exactOptional().describe("the machine has no BMC, or its BMC has no locator light"),
      ways: z.array(way),
      pinned: text.describe("SHA-256 of its BMC's certificate, if that was trusted on first use"),
      ...trusted,
      drill: drill.exactOptional(),
      gpus: z.string(),
      versions: versions.exactOptional(),
      queued: queued.exactOptional(),
      // Absent until the BMC has been read, and if the BMC cannot report it.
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

export const machineList = z.strictObject({
  machines: z.array(machineRow),
  more: z.boolean().describe("whether there is another page"),
  now: timestamp.describe("when this was read, in server time"),
  readAt: timestamp
    .exactOptional()
    .describe("the BMC or the lease of every machine has been checked since this time; absent until all BMCs have been polled once"),
});

export type Trusted = Pick<MachineRow, keyof typeof trusted>;
export type DrillRow = Infer<typeof drill>;
export type Objection = Infer<typeof objection>;
export type Way = Infer<typeof way>;
export type OutForRepair = Infer<typeof outForRepair>;
export type MachineStatus = Infer<typeof status>;
export type RunningVersion = Infer<typeof version>;
export type MachineVersions = Infer<typeof versions>;
export type InventoryEntry = Infer<typeof inventoryEntry>;
export type MachineRow = Infer<typeof machineRow>;
export type MachineList = Infer<typeof machineList>;
