import { z } from "zod";
import { duration, watts, whole } from "#adapters/quantities.ts";
import { anyWord, choice, flag, host, like, named, Refused, section, text, value, word } from "#adapters/values.ts";
import { isPlaceholderSerial, isPlaceholderUuid, normaliseUuid, repairLevels } from "#events";
import { mac } from "./address.ts";
import { alive } from "./alive.ts";
import { writtenBmc } from "./bmc.ts";
import { checks } from "./checks.ts";
import { firmware } from "./firmware.ts";
import { gpuFaults } from "./gpu-faults.ts";
import { writtenMains } from "./mains.ts";
import { scale } from "./scale.ts";
import { macItems } from "./spellings.ts";
import { sharedTalos, writtenTalos } from "./talos.ts";
import { poolUpgrade } from "./upgrade.ts";

const dns = /^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$/;

const nodeName = /^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/;

const name = value(
  "a name of lower-case letters, digits and -",
  (given) =>
    dns.test(given) ? given : new Refused("cannot be a name", "Write up to 63 lower-case letters, digits, - and ., such as gpu-01"),
  word(dns, "gpu-01"),
);

const whereUuid = "Read it with `dmidecode -s system-uuid` or `talosctl get systeminformation`, or leave the key out";

const uuid = value(
  "the SMBIOS uuid",
  (given) => {
    const found = normaliseUuid(given);
    if (found === undefined) return new Refused("is not a uuid", whereUuid);
    return isPlaceholderUuid(found)
      ? new Refused("is a manufacturer's placeholder: other boards have it too", "Leave the key out; serial and macs identify the machine")
      : found;
  },
  like(/^\{?[0-9A-Fa-f]{8}(-?[0-9A-Fa-f]{4}){3}-?[0-9A-Fa-f]{12}\}?$/, "4c4c4544-0043-3010-8052-b4c04f564231"),
);

const serial = value("the serial number", (given) =>
  isPlaceholderSerial(given) || given.length > 100
    ? new Refused("does not identify a machine", "Leave the key out; uuid and macs identify it")
    : given,
);

/** A list, or one text as in a cell of a CSV file. */
const macs = z.preprocess((input) => (typeof input === "string" ? macItems(input) : input), z.array(mac)).meta({ inOneWord: anyWord });

/** Machines are grouped by it, so an accent must be the same however it was saved: macOS writes it as a character of its own. */
const placeName = (form: string) => text(form, anyWord, (given) => given.normalize());

const role = choice(["worker", "control-plane", "hypervisor"], { master: "Write control-plane" });

/** How much Lightsout may do: only show, ask first, or act. */
export const trust = choice(["observe", "ask", "auto"]);

const kindOfMachine = {
  role: role.optional().describe("The machine's role in the cluster; default worker. A hypervisor is a Proxmox host, and no Node."),
  gpus: whole(0, 64).optional().describe("Number of GPUs that must be allocatable before the machine is back in service; default 0."),
  gpuFaults: gpuFaults.optional().describe("How GPU faults are handled. A single word is shorthand for `upTo`."),
  repair: choice(["report", ...repairLevels], { "cold-cycle": "Write power-cycle", off: "Write report", none: "Write report" })
    .optional()
    .describe("The most disruptive automatic repair for an unhealthy machine; default report, which changes nothing."),
  checks: checks.optional().describe("Custom health checks, by name: conditions on Kubernetes objects, or Jobs."),
  firmware: firmware.optional().describe("Target BIOS and BMC versions and BIOS settings: one entry, or a list for several models."),
  coldUpgrade: flag.optional().describe("Reboot through the firmware instead of kexec during upgrades, as with --cold; default false."),
  recordConsole: flag.optional().describe("Keep the serial console open, and save its last lines after a crash; default false."),
  bootTime: duration("2h").optional().describe("Time from power on to Ready; default 10m with GPUs, 5m without."),
  alive: alive
    .optional()
    .describe("Liveness check, for a hypervisor or when there is no cluster: ping, a port such as tcp:22, or an HTTP URL."),
  offFor: duration("10m").optional().describe("Minimum time that the machine stays off during a power cycle; default 10s."),
  cutRestarting: flag
    .optional()
    .describe(
      "Force the machine off even while it is rebooting after a crash, so that its pods move sooner. Requires a calibrated boot signal; default false.",
    ),
  foundOff: choice(["ask", "power-on"])
    .optional()
    .describe("What to do when the machine is off and Lightsout did not power it off; default ask."),
  watts: watts(100_000).optional().describe("Peak power draw, in watts. If the BMC measures more, the measured value is used."),
  pet: flag.optional().describe("Marks the machine as irreplaceable: Lightsout asks for approval before disrupting it; default false."),
  domains: z
    .array(placeName("the name of a switch or PDU, such as switch:tor-1"))
    .optional()
    .describe("Switches and PDUs that the machine depends on. The storm guard uses them to detect mass failures."),
  bmc: writtenBmc.optional().describe("How the machine's power is controlled. Unset keys are inherited from the pool or defaults."),
  mains: writtenMains
    .optional()
    .describe(
      "The outlet, or list of outlets, that powers the machine. In a pool or in defaults, sets default keys for the machines' outlets.",
    ),
  talos: sharedTalos.optional().describe("The desired Talos version, image and configuration."),
};

/** `evictAfter` of the site, a pool or a machine. */
export const evictAfter = z
  .union([duration("5m", ". To turn early eviction off, write never"), z.literal("never")])
  .optional()
  .describe("How long a machine may be silent before its stateless pods are evicted, at trust auto: 25s to 5m, or never; default never.");

const ofMachineOrPool = {
  evictAfter,
  trust: trust.optional().describe("What Lightsout may do: observe only reports, ask requires approval, auto acts automatically."),
  patience: duration("24h")
    .optional()
    .describe("Grace period for the machine to come back on its own, measured from when it was last seen alive; default: learned."),
  disposable: flag.optional().describe("Allow wiping the machine without approval; default false."),
};

/** `defaults`: the values of all machines that do not set their own. */
export const machineDefaults = section({
  ...kindOfMachine,
  pool: name.optional().describe("The pool for machines that do not set one; by default, the pool named default."),
});

/** One of `pools`: the values that its machines share. */
export const pool = section({
  ...kindOfMachine,
  ...ofMachineOrPool,
  upgrade: poolUpgrade.optional().describe("Rollout settings for this pool."),
  scale: scale.optional().describe("Put the pool's idle machines to sleep, and wake them for pending pods."),
}).refine((given) => !("scale" in given) || given.scale !== undefined, {
  path: ["scale"],
  message: "This has no value, so the pool would not scale",
  params: { fix: "Set scale: {} to let all its machines sleep, scale: { min: 1 } to keep one awake, or remove the key" },
});

/** `pools`, by name. */
export const pools = named(dns, pool.prefault({}));

/** One of `machines` as written. */
export const writtenMachine = section({
  ...kindOfMachine,
  ...ofMachineOrPool,
  name: name.describe("The machine's name: up to 63 lower-case letters, digits, hyphens and dots."),
  uuid: uuid.optional().describe("SMBIOS uuid, as dmidecode -s system-uuid prints it; not a placeholder."),
  serial: serial.optional().describe("Serial number of the system."),
  macs: macs.default([]).describe("MAC addresses of the machine's network cards."),
  pool: name.optional().describe("The machine's pool; by default, the pool named default."),
  rack: placeName("the name of the rack").optional().describe("The rack that the machine is in."),
  talos: writtenTalos.optional().describe("Talos settings for this machine, merged with those of its pool and defaults."),
  node: value(
    "the name of the Kubernetes Node",
    (given) => (nodeName.test(given) ? given : new Refused("cannot be a Node's name", "Write it as `kubectl get nodes` prints it")),
    word(nodeName),
  )
    .optional()
    .describe("Name of the Kubernetes Node, or a hypervisor's name in Proxmox, if it differs from the machine's name."),
  address: host.optional().describe("Host name or IP address of the machine's Talos API and kubelet."),
  carriesLightsout: flag
    .optional()
    .describe(
      "Marks the machine that Lightsout runs on. Lightsout does not power it off. Required for a hypervisor; otherwise default false.",
    ),
});

export type WrittenMachine = z.output<typeof writtenMachine>;
export type MachineDefaults = z.output<typeof machineDefaults>;
export type Pool = z.output<typeof pool>;
