import type { Hold, Objection, RunLine } from "../../operator/port.ts";
import { type Call, path } from "./api.ts";

/** One input of an order. `name` is its key in the request. */
export interface Field {
  readonly name: string;
  readonly label: string;
  readonly type?: "checkbox" | "number" | "datetime-local";
  readonly hint?: string;
  readonly choices?: readonly string[];
  readonly required?: true;
  /** What the field holds when its dialog opens. */
  readonly preset?: string | true;
}

export type Values = Readonly<Record<string, unknown>>;

/** Something that a person can order for a target, which is usually a machine. */
export interface Order {
  readonly label: string;
  readonly explains: string;
  readonly fields: readonly Field[];
  /** It starts a run, so its plan is shown first. */
  readonly planned?: true;
  /** The steps of its plan are shown without a click. */
  readonly showsSteps?: true;
  /** Which of the guards' objections apply to it. */
  readonly against?: Objection["against"][number];
  /** What its target is, if that may be something else than a machine. */
  readonly scope?: Hold["scope"];
  /** The person must type the machine's name, after this warning. */
  readonly danger?: string;
  /** @param asOf the time of what the person saw, so that a newer hold or freeze is not lifted */
  request(target: string, values: Values, asOf: string): Call;
  /** One request for several machines. The server then takes them one at a time, and needs no open page. */
  together?(machines: readonly string[], values: Values): Call;
}

const reason: Field = { name: "reason", label: "Reason", hint: "Visible to other users" };
const mustSayWhy: Field = { ...reason, required: true };
const confirm: Field = { name: "confirm", label: "Repeat the machine’s name", hint: "Only if a guard requires it" };
const lasts = (otherwise: string): Field => ({ name: "for", label: "Duration", hint: `Such as 30m or 2h. Default: ${otherwise}` });
const readyAt: Field = { name: "at", label: "Ready at (default: now)", type: "datetime-local" };
const flag = (name: string, label: string): Field => ({ name, label, type: "checkbox" });
const hard = flag("hard", "Force off without a graceful shutdown");
const fence = flag("fence", "Force off, and release its pods and volumes");
const atOnce = flag("now", "Do not wait for the end of quiet hours");
const wipes = "This wipes disks";
const forcing = [flag("gentle", "Skip the forced power-off"), flag("forceOff", "Force off even a control plane or storage node")];
/** The version of Talos that an upgrade goes to. */
export const version: Field = { name: "version", label: "Version", hint: "Such as v1.13.9. Default: the declared version" };

const event = (type: string, data: object): Call => ["POST", "v1/events", { type, data }];
const order = (label: string, explains: string, fields: Field[], request: Order["request"]): Order => ({
  label,
  explains,
  fields,
  request,
});
const run = (label: string, explains: string, type: string, against: Order["against"], ...fields: Field[]): Order => ({
  ...order(label, explains, [reason, ...fields], (machine, values) => event(type, { machine, ...values })),
  ...(against && { against }),
  planned: true,
});

/** Holds a machine, a pool or a rack. */
export const hold = (scope: Hold["scope"]): Order => ({
  scope,
  ...order("Hold", "Blocks all actions until the hold ends.", [mustSayWhy, lasts("until it is released")], (name, values) => [
    "POST",
    "v1/holds",
    { scope, name, ...values },
  ]),
});

/** Ends a hold that the person has seen. */
export const release = (scope: Hold["scope"]): Order => ({
  scope,
  ...order("Release", "Ends this hold or quarantine. Waiting runs continue.", [], (name, _, asOf) =>
    event("hold-released", { scope, name, asOf }),
  ),
});

const trust = (scope: "machine" | "pool"): Order => {
  const level: Field = { name: "trust", label: "Trust", choices: ["observe", "ask", "auto"], required: true };
  const explains = "Whether Lightsout only observes, asks for approval, or acts automatically.";
  return { scope, ...order("Set trust", explains, [level], (name, values) => ["POST", "v1/trust", { scope, name, ...values }]) };
};

const at =
  (method: Call[0], address: string): Order["request"] =>
  (target, values) => [method, address.replace("*", encodeURIComponent(target)), values];

/** What can be ordered for a machine. */
export const orders = {
  recover: {
    ...run(
      "Recover",
      "Forces the machine off, releases its pods and volumes, and powers it on, even during a mass failure.",
      "recovery-requested",
      undefined,
      confirm,
    ),
    together: (machines, values) => event("recoveries-requested", { machines, ...values }),
  },
  repair: run(
    "Repair",
    "Tries a service restart, a reboot or a power cycle until the machine is healthy.",
    "repair-requested",
    undefined,
    confirm,
  ),
  cycle: run("Power-cycle", "Stops the machine’s workloads and restarts it.", "power-cycle", "off", hard, confirm),
  off: run("Power off", "The machine stays off until you power it on.", "power-off-requested", "off", hard, fence, confirm),
  on: run("Power on", "Returns the machine to service.", "power-on-requested", "on", confirm),
  wake: {
    ...run("Wake", "It sleeps again when it is idle.", "wake-requested", "on", lasts("until it is idle, or 1h from a set time"), readyAt),
    request: (machine, values) => event(values.at ? "scale-up-requested" : "wake-requested", { machine, ...values }),
  },
  sleep: run("Put to sleep", "Powers off until it is needed.", "sleep-requested", "off", flag("drain", "Evict its pods first")),
  keep: order("Keep awake", "Prevents automatic sleep.", [lasts("1h")], (machine, values) =>
    event("scale-up-requested", { machine, ...values }),
  ),
  hold: hold("machine"),
  release: release("machine"),
  identify: order(
    "Identify",
    "Blinks the locator light. Changes nothing.",
    [{ ...lasts("30s"), hint: "At most 4m. Default: 30s" }],
    at("POST", "v1/machines/*/identify"),
  ),
  dim: order("Stop blinking", "Turns its locator light off.", [], (name) => ["POST", path`v1/machines/${name}/identify`, { off: true }]),
  drill: {
    ...run(
      "Drill",
      "Tests recovery with a timed power cycle and a forced power-off.",
      "drill-requested",
      "off",
      ...forcing,
      atOnce,
      confirm,
    ),
    request: (machine, { forceOff = "if-safe", gentle, ...values }) =>
      event("drill-requested", { machine, ...values, forceOff: !gentle && forceOff }),
  },
  revive: run(
    "Revive its BMC",
    "Tries to restart the BMC, then asks for approval to turn the outlets off and on once. A running machine is shut down first.",
    "revive-requested",
    "off",
    confirm,
  ),
  upgrade: run(
    "Upgrade",
    "Installs another Talos version.",
    "upgrade-requested",
    "off",
    version,
    flag("cold", "Restart through the firmware"),
    atOnce,
    confirm,
  ),
  rebuild: { ...run("Rebuild", "Wipes and reinstalls the machine.", "rebuild-requested", "off", confirm), danger: wipes },
  install: { ...run("Install", "Writes Talos to the disk of a new machine.", "install-requested", "on", confirm), danger: wipes },
  drift: order("Check for drift", "Compares the machine with its declared state. Repairs what drift.repair allows.", [], (machine) =>
    event("drift-check-requested", { machine }),
  ),
  retire: order("Retire", "Stops recovering and waking it. It is not drained or powered off.", [reason, confirm], (machine, values) =>
    event("node-retired", { machine, ...values, reason: values.reason ? `retired: ${values.reason}` : "retired" }),
  ),
  attest: {
    ...order(
      "Confirm power is off",
      "Confirm only after you have cut its power yourself. Its pods and volumes may then move to other machines.",
      [mustSayWhy, lasts("4h")],
      at("POST", "v1/machines/*/attestation"),
    ),
    danger: "If it still runs, this can corrupt data",
  },
  withdraw: order(
    "Withdraw confirmation",
    "The machine is treated as off only if its BMC confirms it.",
    [mustSayWhy],
    at("DELETE", "v1/machines/*/attestation"),
  ),
  disarm: order("Disable network boot", "The machine boots from disk.", [reason], at("DELETE", "v1/arms/*")),
  trust: trust("machine"),
} as const satisfies Record<string, Order>;

const least: Field = { name: "to", label: "Minimum number of machines", type: "number", hint: "0 cancels your request", required: true };

/** What can be ordered for a pool. */
export const poolOrders = {
  keep: {
    scope: "pool",
    ...order("Keep awake", "Replaces your earlier request for this pool.", [least, lasts("1h")], (pool, values) =>
      event("scale-up-requested", { pool, ...values }),
    ),
  },
  upgrade: {
    ...order("Upgrade", "Upgrades canaries first, and stops at the first failure.", [reason, version, atOnce], (pool, values) =>
      event("rollout-requested", { pool, ...values }),
    ),
    planned: true,
    scope: "pool",
  },
  configure: {
    ...order(
      "Apply configuration",
      "Asks for approval before changing anything.",
      [reason, flag("reboot", "Reboot each machine that changes"), atOnce],
      (pool, values) => event("config-rollout-requested", { pool, ...values }),
    ),
    planned: true,
    scope: "pool",
  },
  trust: trust("pool"),
} as const satisfies Record<string, Order>;

/** What can be ordered for a function. */
export const functionOrders = {
  pause: order(
    "Pause",
    "Stops new runs of this function. Automatic work such as a recovery waits, and other events are refused. Started runs continue.",
    [reason],
    at("POST", "v1/functions/*/pause"),
  ),
  resume: order(
    "Resume",
    "Lets the function run again, and clears the reports of its past failures.",
    [],
    at("POST", "v1/functions/*/resume"),
  ),
} as const satisfies Record<string, Order>;

/** Ends the wake of a machine that was ordered for this time. */
export const cancelWake = (at: string): Order =>
  order("Cancel the wake", "If it is awake, it sleeps again when it is idle.", [], (machine) =>
    event("scale-up-requested", { machine, at, cancel: true }),
  );

/** Lets a stopped cause wake machines again. */
export const retry = order("Try again", "Allows this workload or request to wake machines again.", [], (cause) =>
  event("scale-up-requested", { cause }),
);

/** Starts the machines after a power failure. Its plan follows as an approval request. */
export const coldStart = order(
  "Cold start",
  "Shows the power-on order, and asks for approval before it starts any machine.",
  [reason],
  (_, values) => event("cold-start-requested", values),
);

/** Stops all acts. It may be tried even while the board is not current. */
export const freeze = order(
  "Freeze everything",
  "Lightsout changes nothing until you unfreeze it. Runs pause, and machines keep running. " +
    "If this does not work, create a file named STOP: in /var/lib/lightsout for the service or a container, otherwise next to lightsout.yaml.",
  [mustSayWhy],
  at("POST", "v1/freeze"),
);

/** Ends the freeze that the person has seen. */
export const unfreeze = order("Unfreeze", "Waiting runs continue immediately.", [reason], (_, values, asOf) =>
  event("freeze-released", { ...values, asOf }),
);

const halfInstalled: Field = { ...confirm, hint: "Only if it would be left half installed" };

/** Cancels this run. */
export const stop = ({ function: name, id }: RunLine): Order =>
  order(
    "Stop at the next step",
    `Ends this run of ${name}. An action in progress finishes first. A machine that the run powered off stays off.`,
    [reason, halfInstalled],
    at("POST", path`v1/runs/${id}/cancel`),
  );

/** The three answers to a run that is parked at this step. */
export function resumptions(id: string, step: string, title: string): Order[] {
  const answer = (word: string, label: string, explains: string, ...fields: Field[]) =>
    order(label, explains, fields, (_, values) => ["POST", path`v1/runs/${id}/resume`, { step, word, ...values }]);
  return [
    answer("happened", "It happened", `You confirm that “${title}” took effect. The run continues.`),
    answer("did-not-happen", "It did not happen", `You confirm that “${title}” had no effect. The run may try it again.`),
    answer("abandon", "Abandon the run", "The run ends, and leaves the machine as it is.", halfInstalled),
  ];
}
