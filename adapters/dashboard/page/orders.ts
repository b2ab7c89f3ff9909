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
}

export type Values = Readonly<Record<string, unknown>>;

/** Something that a person can order for a target, which is usually a machine. */
export interface Order {
  readonly label: string;
  readonly explains: string;
  readonly fields: readonly Field[];
  /** It starts a run, so its plan is shown first. */
  readonly planned?: true;
  /** Which of the guards' objections apply to it. */
  readonly against?: Objection["against"][number];
  /** What its target is, if that may be something else than a machine. */
  readonly scope?: Hold["scope"];
  /** The person must type the machine's name. */
  readonly wipes?: true;
  /** @param asOf the time of what the person saw, so that a newer hold or freeze is not lifted */
  request(target: string, values: Values, asOf: string): Call;
  /** One request for several machines. The server then takes them one at a time, and needs no open page. */
  together?(machines: readonly string[], values: Values): Call;
}

const reason: Field = { name: "reason", label: "Reason", hint: "Others will read this" };
const mustSayWhy: Field = { ...reason, required: true };
const confirm: Field = { name: "confirm", label: "The machine’s name again", hint: "Only if a guard requires it" };
const lasts = (otherwise: string): Field => ({ name: "for", label: "For how long", hint: `Such as 30m or 2h. Empty: ${otherwise}` });
const readyAt: Field = { name: "at", label: "Ready at, if not now", type: "datetime-local" };
const flag = (name: string, label: string): Field => ({ name, label, type: "checkbox" });
const hard = flag("hard", "Cut the power, without a shutdown");
const atOnce = flag("now", "Do not wait for the end of quiet hours");
/** The version of Talos that an upgrade goes to. */
export const version: Field = { name: "version", label: "Version", hint: "Such as v1.13.9. Empty: the declared one" };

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
  ...order("Hold", "Lightsout leaves it alone until you release it.", [mustSayWhy, lasts("until it is released")], (name, values) => [
    "POST",
    "v1/holds",
    { scope, name, ...values },
  ]),
});

/** Ends a hold that the person has seen. */
export const release = (scope: Hold["scope"]): Order => ({
  scope,
  ...order("Release", "Ends its own hold or quarantine. Runs that wait go on.", [], (name, _, asOf) =>
    event("hold-released", { scope, name, asOf }),
  ),
});

const trust = (scope: "machine" | "pool"): Order => {
  const level: Field = { name: "trust", label: "Trust", choices: ["observe", "ask", "auto"] };
  const explains = "Whether Lightsout only observes, asks first, or acts by itself.";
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
      "Cuts its power, releases its pods and volumes, and starts it, also in a storm.",
      "recovery-requested",
      undefined,
      confirm,
    ),
    together: (machines, values) => event("recoveries-requested", { machines, ...values }),
  },
  repair: run(
    "Repair",
    "Restarts its failed service, reboots it or cycles its power, until it serves.",
    "repair-requested",
    undefined,
    confirm,
  ),
  cycle: run("Switch off and on", "Ends what runs on it.", "power-cycle", "off", hard, confirm),
  off: run("Switch off", "It stays off until a person switches it on.", "power-off-requested", "off", hard, confirm),
  on: run("Switch on", "Brings it into service.", "power-on-requested", "on", confirm),
  wake: {
    ...run("Wake", "It sleeps again when it is idle.", "wake-requested", "on", lasts("until it is idle, or 1h from a set time"), readyAt),
    request: (machine, values) => event(values.at ? "scale-up-requested" : "wake-requested", { machine, ...values }),
  },
  sleep: run("Put to sleep", "Whoever needs it may wake it.", "sleep-requested", "off", flag("drain", "Evict its pods first")),
  keep: order("Keep awake", "It does not go to sleep by itself.", [lasts("1h")], (machine, values) =>
    event("scale-up-requested", { machine, ...values }),
  ),
  hold: hold("machine"),
  release: release("machine"),
  identify: order(
    "Identify",
    "Blinks its light. Changes nothing.",
    [{ ...lasts("30s"), hint: "At most 4m. Empty: 30s" }],
    at("POST", "v1/machines/*/identify"),
  ),
  dim: order("Stop blinking", "Turns its locator light off.", [], (name) => ["POST", path`v1/machines/${name}/identify`, { off: true }]),
  drill: run("Drill", "Switches it off and on, and measures that.", "drill-requested", "off", atOnce, confirm),
  revive: run(
    "Revive its BMC",
    "Tries to restart its BMC, then asks to switch its outlets off and on, once. If it runs, it is shut down first.",
    "revive-requested",
    "off",
    confirm,
  ),
  upgrade: run(
    "Upgrade",
    "Installs another Talos.",
    "upgrade-requested",
    "off",
    version,
    flag("cold", "Restart through the firmware"),
    atOnce,
    confirm,
  ),
  rebuild: { ...run("Rebuild", "Wipes it and installs it as declared.", "rebuild-requested", "off", confirm), wipes: true },
  install: { ...run("Install", "Writes Talos to the disk of a new machine.", "install-requested", "on", confirm), wipes: true },
  drift: order("Check for drift", "Compares it with what is declared. Repairs what drift.repair allows.", [], (machine) =>
    event("drift-check-requested", { machine }),
  ),
  retire: order("Retire", "Stops recovering and waking it. It is not drained or powered off.", [reason, confirm], (machine, values) =>
    event("node-retired", { machine, ...values, reason: values.reason ? `retired: ${values.reason}` : "retired" }),
  ),
  attest: order(
    "State that it is off",
    "Check first: its volumes may then move.",
    [mustSayWhy, lasts("4h")],
    at("POST", "v1/machines/*/attestation"),
  ),
  withdraw: order("Withdraw “it is off”", "Only its BMC can then prove that.", [mustSayWhy], at("DELETE", "v1/machines/*/attestation")),
  disarm: order("Disarm", "It may no longer boot from the network.", [reason], at("DELETE", "v1/arms/*")),
  trust: trust("machine"),
} as const satisfies Record<string, Order>;

const least: Field = { name: "to", label: "At least so many machines", type: "number", hint: "0 ends your request", required: true };

/** What can be ordered for a pool. */
export const poolOrders = {
  keep: {
    scope: "pool",
    ...order("Keep awake", "Replaces your earlier request for this pool.", [least, lasts("1h")], (pool, values) =>
      event("scale-up-requested", { pool, ...values }),
    ),
  },
  upgrade: {
    ...order("Upgrade", "Canaries first, until one fails.", [reason, version, atOnce], (pool, values) =>
      event("rollout-requested", { pool, ...values }),
    ),
    planned: true,
    scope: "pool",
  },
  configure: {
    ...order(
      "Apply configuration",
      "It asks you before it changes anything.",
      [reason, flag("reboot", "Reboot each machine that changes"), atOnce],
      (pool, values) => event("config-rollout-requested", { pool, ...values }),
    ),
    planned: true,
    scope: "pool",
  },
  trust: trust("pool"),
} as const satisfies Record<string, Order>;

/** Ends the wake of a machine that was ordered for this time. */
export const cancelWake = (at: string): Order =>
  order("Cancel the wake", "If it is awake, it sleeps again when it is idle.", [], (machine) =>
    event("scale-up-requested", { machine, at, cancel: true }),
  );

/** Lets a stopped cause wake machines again. */
export const retry = order("Try again", "This cause may wake machines again.", [], (cause) => event("scale-up-requested", { cause }));

/** Stops all acts. It may be tried even while the board is not current. */
export const freeze = order(
  "Freeze everything",
  "Lightsout switches nothing until somebody unfreezes it. Runs wait where they are, and machines keep running. " +
    "If this does not work, a file called STOP beside lightsout.yaml does the same.",
  [mustSayWhy],
  at("POST", "v1/freeze"),
);

/** Ends the freeze that the person has seen. */
export const unfreeze = order("Unfreeze", "The runs that wait go on at once.", [reason], (_, values, asOf) =>
  event("freeze-released", { ...values, asOf }),
);

const halfInstalled: Field = { ...confirm, hint: "Only if it would be left half installed" };

/** Cancels this run. */
export const stop = ({ function: name, id }: RunLine): Order =>
  order(
    "Stop at the next step",
    `Ends this run of ${name}. An act that has begun is finished first. A machine that it has switched off stays off.`,
    [reason, halfInstalled],
    at("POST", path`v1/runs/${id}/cancel`),
  );

/** The three answers to a run that is parked at this step. */
export function resumptions(id: string, step: string): Order[] {
  const answer = (word: string, label: string, explains: string, ...fields: Field[]) =>
    order(label, explains, fields, (_, values) => ["POST", path`v1/runs/${id}/resume`, { step, word, ...values }]);
  return [
    answer("happened", "It happened", `You have seen that “${step}” took effect. The run goes on.`),
    answer("did-not-happen", "It did not happen", `You have seen that “${step}” had no effect. The run may try it again.`),
    answer("abandon", "Abandon the run", "The run ends, and leaves the machine as it is.", halfInstalled),
  ];
}
