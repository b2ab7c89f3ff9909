import { hash } from "node:crypto";
import type {
  ConfigProblem,
  Declared,
  Followed,
  KubernetesComponent,
  MachineConfigs,
  ReplacedSettings,
  Stated,
  Target,
} from "#adapters/machineconfig/port.ts";
import { factoryInstaller, LightsoutError, memoize, present, publicFactory, versionPlaceholder } from "#events";
import type { PublicPorts } from "../shared/define/define.ts";

type PublicConfigs = PublicPorts["configs"];

/** The declared configurations of the fake world. Everything may be changed at any time. */
export interface FakeConfigs extends PublicConfigs {
  /** Changes what is declared for a machine; fields that are not given stay. `undefined` removes the declaration. */
  declare(machine: string, change: { readonly [Part in keyof Declaration]?: Declaration[Part] | undefined } | undefined): void;
  /** The problems that `problems` reports, by machine. */
  readonly wrong: Map<string, readonly ConfigProblem[]>;
  /** The machines whose configuration has a mistake that Talos refuses and `problems` does not find. */
  readonly mistaken: Set<string>;
  /** The differences that `diff` reports instead of the real ones, by machine. */
  readonly differs: Map<string, readonly string[]>;
  /**
   * Additional lines of a machine's configuration. Before Talos 1.14, a change of the key `files` needs a reboot. `secret` stands for the
   * secrets of the cluster. `etcd` takes effect only at boot. `badSysctl` and `badModule` name a kernel setting that Talos cannot apply.
   * `staticAddress` and `lockToState` name the addresses and volumes that depend on the STATE partition.
   */
  readonly patches: Map<string, readonly string[]>;
  /** The machines with `talos.follow`. */
  readonly following: Set<string>;
  /** When a machine's base configuration was last changed, in milliseconds since the epoch. Default: unknown. */
  readonly changedAt: Map<string, number>;
  /** The configuration as `render` returns it. */
  text(machine: string, version?: string): string;
}

const fakeVersion = "v1.13.9";
export const fakeKubernetes = "v1.36.3";
/** 64 hexadecimal digits, like the schematic ids of the Image Factory. */
const fakeSchematic = "4c4c4544".repeat(8);

/** The id of the Image Factory's empty schematic. */
const emptySchematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba";

type Declaration = Omit<Declared, "installer" | "installerOf" | "schematic" | "extensions" | "stated"> & Stated;

const bootKeys = ["files", "etcd", "badFile", "badEtcdFlag", "badVolume"];

const controlPlaneParts = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"] as const;

/** The components of Kubernetes that a machine's configuration names. */
export const componentsOf = (role: "worker" | "control-plane"): readonly KubernetesComponent[] =>
  role === "control-plane" ? [...controlPlaneParts, "kube-proxy", "kubelet"] : ["kube-proxy", "kubelet"];

/** The value of a key in a fake configuration. */
export function lineOf(text: string | undefined, key: string): string | undefined {
  if (text === undefined) return undefined;
  const start = text.startsWith(`${key}: `) ? 0 : text.indexOf(`\n${key}: `) + 1;
  if (start === 0 && !text.startsWith(`${key}: `)) return undefined;
  const end = text.indexOf("\n", start);
  return text.slice(start + key.length + 2, end === -1 ? undefined : end);
}

/** A fake configuration is a few lines of `key: value`: the machine, its disk, the installer and the components of Kubernetes. */
export function createFakeConfigs(
  machines: readonly { readonly name: string; readonly role: "worker" | "control-plane" }[],
): FakeConfigs & MachineConfigs {
  const declarations = new Map<string, Declaration>(
    machines.map(({ name }) => [
      name,
      {
        version: fakeVersion,
        schematic: fakeSchematic,
        kubernetes: fakeKubernetes,
        disk: { serial: `S-${name}` },
        labels: {},
        taints: {},
        profile: "default",
      },
    ]),
  );
  const saved = new Map<string, Followed>();
  const copies = new Map<string, string>();
  const followedOf = (machine: string): Followed => (configs.following.has(machine) && saved.get(machine)) || {};
  const of = (machine: string): Declaration => {
    const found = declarations.get(machine);
    const { system } = followedOf(machine);
    if (found && system) {
      const { extensions: _, kubernetes: __, schematic: ___, ...rest } = found;
      return { ...rest, version: system.version };
    }
    if (found) return found;
    throw new LightsoutError("LO_NOT_DECLARED", `Nothing is declared of the Talos of ${machine}`, {
      hint: "Declare its version and schematic",
    });
  };
  const text = (machine: string, target: Target = {}): string => {
    const { disk, image, kubernetes = fakeKubernetes, version, ...stated } = { ...of(machine), ...target };
    const role = machines.find(({ name }) => name === machine)?.role ?? "worker";
    const { system, [target.copy ?? "latest"]: copy } = followedOf(machine);
    const copied = copy && copies.get(copy.id)?.split("\n").filter(isSetting);
    return [
      `machine: ${machine}`,
      ...(disk ? [`disk: ${"serial" in disk ? disk.serial : disk.wwid}`] : []),
      `installer: ${image ?? installerOf(stated, version)}`,
      ...componentsOf(role).map((component) => `${component}: ${system?.kubernetes[component] ?? kubernetes}`),
      ...(configs.mistaken.has(machine) ? ["mistake: a value is not valid"] : []),
      ...(copied ?? configs.patches.get(machine) ?? []),
      "",
    ].join("\n");
  };

  const declaredOf = memoize((declaration: Declaration): Declared => {
    const { arch, extensions, installer, platform, registry, schematic, secureBoot, ...declared } = declaration;
    const stated = present({ arch, extensions, installer, platform, registry, secureBoot, schematic: installer ? undefined : schematic });
    return {
      ...declared,
      ...(extensions && { extensions }),
      stated,
      schematic: stated.schematic ?? emptySchematic,
      installer: installerOf(stated, declared.version),
      installerOf: (version) => installerOf(stated, version),
    };
  });

  const configs: FakeConfigs & MachineConfigs = {
    wrong: new Map(),
    mistaken: new Set(),
    differs: new Map(),
    patches: new Map(),
    following: new Set(),
    changedAt: new Map(),
    followed: {
      has: (machine) => configs.following.has(machine),
      of: followedOf,
      noteSystem: async (machine, system) => void saved.set(machine, { ...saved.get(machine), system }),
      async save(machine, config, now) {
        copies.set(now.latest.id, config);
        saved.set(machine, { ...saved.get(machine), ...now });
      },
    },
    baseChangedAt: async (machine) => configs.changedAt.get(machine),
    async replacedSettings(machine, running, target) {
      const scripted = configs.differs.get(machine);
      return scripted ? { dropped: scripted.map(keyOf), changed: [], added: [] } : replacedSettings(text(machine, target), running);
    },
    text: (machine, version) => text(machine, version === undefined ? {} : { version }),
    declare(machine, change) {
      if (change) declarations.set(machine, { ...of(machine), ...change } as Declaration);
      else declarations.delete(machine);
    },
    declared: (machine) => declaredOf(of(machine)),
    digests: async (names) => new Map(names.map((name) => [name, JSON.stringify([configs.patches.get(name), configs.differs.get(name)])])),
    has: (machine) => declarations.has(machine),
    versions: (machine) => (configs.has(machine) ? configs.declared(machine) : undefined),
    undeclared: (machine) => (of(machine).disk ? [] : ["disk"]),
    duplicates: async () => new Map(),
    virtualAddresses: async () => [],
    redact: (message) => message,
    async render(machine, options) {
      const { labels, taints } = of(machine);
      return { text: text(machine, options), viaKubernetes: { labels, taints } };
    },
    async problems(machine) {
      of(machine);
      return configs.wrong.get(machine) ?? [];
    },
    async diff(machine, running, target) {
      return configs.differs.get(machine) ?? differences(running, text(machine, target));
    },
    compare: (wanted, running) => ({
      lines: differences(running, wanted).map((line) => line.replace(/(?<=^. secret: ).*/, "(hidden)")),
      secrets: lineOf(wanted, "secret") === lineOf(running, "secret") ? [] : ["secret"],
    }),
    sealsToTpm: (config) => /\btpm\b/.test(config),
    needsOfState: (config) => ({
      addresses: lineOf(config, "staticAddress")?.split(" ") ?? [],
      volumes: lineOf(config, "lockToState")?.split(" ") ?? [],
    }),
    effects(wanted, running) {
      const atBoot = bootKeys.filter((key) => lineOf(wanted, key) !== lineOf(running, key));
      const change = lineOf(wanted, "badVolume") === undefined ? "decrypt" : "encrypt";
      return { atBoot, volumes: atBoot.includes("badVolume") ? [{ volume: "EPHEMERAL", change }] : [], isComplete: true };
    },
    fingerprint: (config) => hash("sha256", config, "hex").slice(0, 12),
    kubernetesVersion: lineOf,
    kubernetesPatch: (_, component, version) => `${component}: ${version}`,
    kubernetesImage(running, component, version) {
      const registry = component === "kubelet" ? "ghcr.io/siderolabs" : "registry.k8s.io";
      return lineOf(running, component) === undefined ? undefined : `${registry}/${component}:${version}`;
    },
    withKubernetes(running, component, version) {
      const now = lineOf(running, component);
      return now === undefined || now === version ? undefined : running.replace(`${component}: ${now}`, `${component}: ${version}`);
    },
  };
  return configs;
}

const keyOf = (line: string): string => line.split(":")[0] ?? "";
const installKeys = ["", "machine", "disk", "installer", ...componentsOf("control-plane")];
const isSetting = (line: string): boolean => !installKeys.includes(keyOf(line));

function replacedSettings(wanted: string, running: string): ReplacedSettings {
  const keysIn = (config: string) => config.split("\n").filter(isSetting).map(keyOf);
  const had = keysIn(running);
  const gets = keysIn(wanted);
  return {
    dropped: had.filter((key) => !gets.includes(key)),
    changed: had.filter((key) => gets.includes(key) && lineOf(wanted, key) !== lineOf(running, key)),
    added: gets.filter((key) => !had.includes(key)),
  };
}

/** The lines that were removed and the lines that were added. */
export function differences(before: string, after: string): string[] {
  const oldLines = before.split("\n");
  const newLines = after.split("\n");
  return [
    ...oldLines.filter((line) => !newLines.includes(line)).map((line) => `- ${line}`),
    ...newLines.filter((line) => !oldLines.includes(line)).map((line) => `+ ${line}`),
  ];
}

function installerOf(stated: Stated, version: string): string {
  const { installer, platform, registry = publicFactory, schematic = emptySchematic, secureBoot = false } = stated;
  return installer?.replaceAll(versionPlaceholder, version) ?? factoryInstaller({ platform, registry, schematic, secureBoot }, version);
}
