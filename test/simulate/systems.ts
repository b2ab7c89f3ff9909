import { createHash } from "node:crypto";
import { factoryInstaller, publicFactory, rebuildRequested, rolloutRequested, upgradeRequested } from "#events";
import { lineOf } from "#functions/testing/configs.ts";
import type { FakeMachine, FakeWorld } from "#functions/testing/mod.ts";
import type { FakeSlot } from "#functions/testing/system.ts";
import type { Happening, Kind } from "./happenings.ts";
import type { Site } from "./invariants.ts";
import { agreed, erasedByHand } from "./maintenance.ts";

export const keepsItsSystem = "no machine loses a property of its system that nobody agreed to lose";

const ownInstaller = "registry.example/talos/installer";
const withIscsi = createHash("sha256").update("iscsi-tools").digest("hex");

/** What people install by hand, without a word in lightsout.yaml. */
const builds: readonly (readonly [string, (slot: FakeSlot) => FakeSlot])[] = [
  ["Secure Boot", ({ own: _, ...slot }) => ({ ...slot, schematic: slot.schematic ?? withIscsi, secureBoot: true })],
  ["an extension", ({ own: _, ...slot }) => ({ ...slot, schematic: withIscsi })],
  ["a build of their own", ({ version }) => ({ version, schematic: undefined, own: ownInstaller })],
  ["nocloud, from a factory of their own", ({ version }) => ({ version, schematic: withIscsi, platform: "nocloud", factory: "f.example" })],
];
const buildOf = (nth: number) => builds[nth % builds.length] as (typeof builds)[number];

/** The systems that people have installed, and whether that was during the history. */
const byHand = new WeakMap<FakeSlot, "before" | "during">();

function installByHand({ system }: FakeMachine, nth: number, when: "before" | "during"): void {
  const before = system.slots[system.active];
  if (!before || system.configuration === undefined) return;
  const slot = buildOf(nth)[1](before);
  const { factory: registry = publicFactory, own, platform, schematic = "", secureBoot = false, version } = slot;
  const image = own ? `${own}:${version}` : factoryInstaller({ registry, platform, schematic, secureBoot }, version);
  byHand.set(slot, when);
  Object.assign(system, { slots: { a: slot, b: undefined }, active: "a", next: "a", running: slot });
  // `talosctl upgrade` leaves the configuration as it is, and only some people correct it.
  if (own || nth % 8 < 4) system.configuration = system.configuration.replace(lineOf(system.configuration, "installer") ?? "", image);
}

/** Gives four machines a system of their own from the beginning. */
export function prepareSystems(world: FakeWorld): void {
  for (const { system } of world.machines()) system.schematics.set(withIscsi, ["iscsi-tools"]);
  for (const [nth, name] of ["cp-2", "worker-1", "worker-2", "worker-3"].entries()) installByHand(world.machine(name), nth, "before");
}

const declarations = [
  ["no schematic", { schematic: undefined, installer: undefined }],
  ["an installer of its own", { installer: `${ownInstaller}:{version}` }],
  ["secureBoot: false", { secureBoot: false }],
  ["the platform metal", { platform: "metal" }],
] as const;
const declarationOf = ({ nth }: Happening) => declarations[nth % declarations.length] as (typeof declarations)[number];

/** The version that an order upgrades to, and that is declared so that no rebuild goes back. */
const versionAt = ({ at }: Happening) => `v1.14.${Math.ceil(at / 3600)}`;

export const inSystems = {
  "another system is installed by hand": {
    weight: 3,
    happen({ observed, world }, { machine, nth }) {
      const box = world.machine(machine);
      if (box.facts.role !== "worker" || !box.isReady() || box.system.upgradePending) return;
      installByHand(box, nth, "during");
      observed.failed(machine);
      box.panic(1000, "kexec");
    },
    tell: ({ machine, nth }) => `somebody gives ${machine} ${buildOf(nth)[0]} and restarts it, if it is a worker that serves`,
  },
  "another system is declared": {
    weight: 2,
    happen: ({ world }, happening) => world.configs.declare(happening.machine, declarationOf(happening)[1]),
    tell: (happening) => `lightsout.yaml declares ${declarationOf(happening)[0]} for ${happening.machine}`,
  },
  "upgrade of a system, agreed": agreed(4, "upgrade", {
    happen: ({ send }, happening) => send(upgradeRequested.type, { machine: happening.machine, version: versionAt(happening) }),
    tell: (happening) => `lightsout upgrade ${happening.machine} --to ${versionAt(happening)}`,
  }),
  "rollout of systems, agreed": agreed(1, "rollout", {
    happen: ({ send }, happening) => send(rolloutRequested.type, { pool: "general", version: versionAt(happening) }),
    tell: (happening) => `lightsout upgrade --pool general --to ${versionAt(happening)}`,
  }),
  "rebuild of a system, agreed": agreed(2, "rebuild", {
    happen: ({ send }, { machine }) => send(rebuildRequested.type, { machine }),
    tell: ({ machine }) => `lightsout rebuild ${machine}`,
  }),
} satisfies Record<string, Kind>;

/** The properties of a system, each with the words by which a question must name its loss. */
function propertiesOf({ factory, own, platform, schematic, secureBoot }: FakeSlot): Map<string, RegExp> {
  const all: [string | false | undefined, RegExp][] = [
    [secureBoot && "Secure Boot", /loses Secure Boot/],
    [schematic && `the schematic ${schematic.slice(0, 12)}`, /is replaced by/],
    [schematic === withIscsi && "the extension iscsi-tools", /lose.* iscsi-tools/],
    [own && `the installer ${own}`, /(own installer|build of your own).* is replaced by/],
    [platform && `the platform ${platform}`, /platform changes from|is replaced by the installer/],
    [factory && `the factory ${factory}`, /instead of|is replaced by the installer/],
  ];
  return new Map(all.flatMap(([name, words]) => (name ? [[name, words] as const] : [])));
}

/** Compares each system that appears on a disk with the one that the machine had before. */
export function createSystemJudge(): (site: Site) => string | undefined {
  const had = new Map<string, FakeSlot>();
  const judged = new WeakSet<FakeSlot>();
  return (site) => {
    const losses = site.world.machines().map(({ name, system }) => {
      const [before, now] = [had.get(name), system.slots[system.next]];
      if (!now) return undefined;
      const isNew = !judged.has(now) && !byHand.has(now);
      judged.add(now);
      had.set(name, system.slots[system.active] ?? now);
      return before && isNew ? unagreedLoss(name, before, now, site) : undefined;
    });
    return losses.find((loss) => loss !== undefined);
  };
}

function unagreedLoss(machine: string, before: FakeSlot, now: FakeSlot, { observed }: Site): string | undefined {
  const sent = observed.sent.findLast((one) => one.machine === machine && ["upgrade", "configure"].includes(one.verb));
  // A disk that somebody has emptied, for an installation or by hand, has nothing to lose.
  if (!sent || sent.function === "install" || erasedByHand.has(before)) return undefined;
  const ofRollouts = [...observed.runs.values()]
    .filter(({ ended, function: name }) => name === "rollout" && sent.function === "upgrade" && (ended ?? sent.at) >= sent.at)
    .flatMap(({ yes }) => yes.flatMap((question) => question.split(/(?<=[.?]) /)))
    .filter((sentence) => new RegExp(`^[^:]*(\\b${machine}\\b|\\d+ more)[^:]*: `).test(sentence));
  const yes = [...(observed.runs.get(sent.run)?.yes ?? []), ...ofRollouts].join("\n");
  const kept = propertiesOf(now);
  const lost = [...propertiesOf(before)].find(([name, words]) => !kept.has(name) && !words.test(yes));
  const wasWarned = /has run is not known/.test(yes) || (byHand.get(before) === "during" && /last seen/.test(yes));
  if (!lost || observed.except("unseen-system", wasWarned)) return undefined;
  return `${machine} loses ${lost[0]} by ${sent.function}, and no question that a person agreed to has said so`;
}
