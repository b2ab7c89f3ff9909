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

const role = choice(["worker", "control-plane"], { master: "Write control-plane" });

/** How much Lightsout may do: only show, ask first, or act. */
export const trust = choice(["observe", "ask", "auto"]);

const kindOfMachine = {
  role: role.optional().describe("Its role in the cluster; default worker."),
  gpus: whole(0, 64).optional().describe("How many GPUs must be allocatable before it is back in service; default 0."),
  gpuFaults: gpuFaults.optional().describe("What is done about a faulty GPU. One word stands for `upTo`."),
  repair: choice(["report", ...repairLevels], { "cold-cycle": "Write power-cycle", off: "Write report", none: "Write report" })
    .optional()
    .describe("How far Lightsout goes by itself for a sick machine; default report, which changes nothing."),
  checks: checks.optional().describe("Your own proof that it works, by name: conditions on Kubernetes objects, and Jobs."),
  firmware: firmware.optional().describe("Its BIOS and BMC versions and BIOS settings: one entry, or a list for several models."),
  coldUpgrade: flag.optional().describe("Upgrades restart it through the firmware instead of by kexec, as with --cold; default false."),
  recordConsole: flag.optional().describe("Keeps its serial console open, and stores the last lines after a crash; default false."),
  bootTime: duration("2h").optional().describe("Time from power on to Ready; default 10m with GPUs, 5m without."),
  alive: alive.optional().describe("Without a cluster, what proves that it runs: ping, a port such as tcp:22, or an HTTP URL."),
  offFor: duration("10m").optional().describe("How long it stays off, at least, in a power cycle; default 10s."),
  cutRestarting: flag
    .optional()
    .describe(
      "Cut it even while it restarts by itself after a crash, so that its pods move sooner. Needs a calibrated boot signal; default false.",
    ),
  foundOff: choice(["ask", "power-on"]).optional().describe("What to do when it is off and Lightsout did not switch it off; default ask."),
  watts: watts(100_000).optional().describe("Its peak draw, in watts; if its BMC measures more, that counts."),
  pet: flag.optional().describe("Irreplaceable: Lightsout asks before it disrupts the machine; default false."),
  domains: z
    .array(placeName("the name of a switch or PDU, such as switch:tor-1"))
    .optional()
    .describe("Switches and PDUs that it depends on; the storm guard counts their machines."),
  bmc: writtenBmc.optional().describe("How its power is controlled; keys that are missing here come from the pool or from defaults."),
  mains: writtenMains
    .optional()
    .describe("The outlets that feed it, one or a list. In a pool or in defaults: keys for the outlets of its machines."),
  talos: sharedTalos.optional().describe("What it should run."),
};

const ofMachineOrPool = {
  trust: trust.optional().describe("How much Lightsout may do: observe shows, ask asks a person, auto acts."),
  patience: duration("24h")
    .optional()
    .describe("How long it may take to come back by itself, from its last sign of life; default: learned."),
  disposable: flag.optional().describe("May be wiped without asking; default false."),
};

/** `defaults`: the values of all machines that do not set their own. */
export const machineDefaults = section({
  ...kindOfMachine,
  pool: name.optional().describe("The pool of machines that do not name one; default default."),
});

/** One of `pools`: the values that its machines share. */
export const pool = section({
  ...kindOfMachine,
  ...ofMachineOrPool,
  upgrade: poolUpgrade.optional().describe("How rollouts treat its machines."),
  scale: scale.optional().describe("Its machines sleep when nobody needs them, and wake for pending pods."),
}).refine((given) => !("scale" in given) || given.scale !== undefined, {
  path: ["scale"],
  message: "This has no value, so the pool would not scale",
  params: { fix: "Write scale: {} to let all its machines sleep, scale: { min: 1 } to keep one awake, or remove the key" },
});

/** `pools`, by name. */
export const pools = named(dns, pool.prefault({}));

/** One of `machines` as written. */
export const writtenMachine = section({
  ...kindOfMachine,
  ...ofMachineOrPool,
  name: name.describe("Its name, up to 63 lower-case letters, digits, - and dots."),
  uuid: uuid.optional().describe("SMBIOS uuid, as dmidecode -s system-uuid prints it; not a placeholder."),
  serial: serial.optional().describe("Serial number of the system."),
  macs: macs.default([]).describe("MAC addresses of its network cards."),
  pool: name.optional().describe("The pool that it belongs to; default default."),
  rack: placeName("the name of the rack").optional().describe("The rack that the machine is in."),
  talos: writtenTalos.optional().describe("What it should run, in addition to what the pool and defaults say."),
  node: value(
    "the name of the Kubernetes Node",
    (given) => (nodeName.test(given) ? given : new Refused("cannot be a Node's name", "Write it as `kubectl get nodes` prints it")),
    word(nodeName),
  )
    .optional()
    .describe("Name of its Kubernetes Node, if that has another name."),
  address: host.optional().describe("Host name or IP address of its Talos API and kubelet."),
  carriesLightsout: flag.default(false).describe("Lightsout itself runs on it, and does not switch it off."),
});

export type WrittenMachine = z.output<typeof writtenMachine>;
export type MachineDefaults = z.output<typeof machineDefaults>;
export type Pool = z.output<typeof pool>;
