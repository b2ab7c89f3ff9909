// Paths in comments are below internal/app/machined/pkg in Talos's source.
import { decodeDocuments } from "./decode.ts";
import { diffConfig } from "./diff.ts";
import { at, type Document, identityOf, mainOf, maps, parseDocuments } from "./documents.ts";
import { ownValuesOf } from "./own-values.ts";
import type { ConfigEffects, VolumeChange } from "./port.ts";
import { releaseOf } from "./release.ts";
import { criCustomization } from "./rules/files.ts";
import { isSet } from "./rules/rule.ts";

type Documents = readonly Document[];

/** A setting that Talos reads only while it boots. */
interface BootSetting {
  readonly name: string;
  /** The minor version from which Talos applies it at once. */
  readonly liveFrom?: number;
  differs(wanted: Documents, running: Documents): boolean;
}

const isSame = (left: unknown, right: unknown): boolean =>
  diffConfig([{ kind: "Setting", value: left }], [{ kind: "Setting", value: right }]).length === 0;

const valueAt = (documents: Documents, path: string): unknown => at(mainOf(documents), ...path.split("."));
const ofKind = (documents: Documents, kind: string): Documents => documents.filter((document) => document.kind === kind);

const setting = (name: string, read: (documents: Documents) => unknown): BootSetting => ({
  name,
  differs: (wanted, running) => !isSame(read(wanted), read(running)),
});
const key = (path: string): BootSetting => setting(path, (documents) => valueAt(documents, path));
const kind = (name: string): BootSetting => setting(name, (documents) => ofKind(documents, name));

/** Named items that Talos sets up at once when they are new. `waits` judges an existing item; `next` is absent if it is removed. */
const existing = (
  name: string,
  read: (documents: Documents) => Documents,
  waits: (old: Document, next: Document | undefined) => boolean,
): BootSetting => ({
  name,
  differs(wanted, running) {
    const byName = new Map(read(wanted).map((item) => [item.name, item]));
    return read(running).some((old) => waits(old, byName.get(old.name)));
  },
});

const userVolumes: Readonly<Record<string, string>> = { UserVolumeConfig: "u-", RawVolumeConfig: "r-", SwapVolumeConfig: "s-" };
const layoutOf = ({ discovery, encryption, filesystem, provisioning }: Document): Document => ({
  discovery,
  encryption,
  filesystem,
  provisioning,
});

/** Before 1.14, Talos itself asks for a reboot for the keys that `CanApplyImmediate` does not list (runtime/v1alpha1/v1alpha1_runtime.go). */
export const bootSettings: readonly BootSetting[] = [
  // system/services/etcd.go reads its spec when it starts, and no controller restarts it.
  key("cluster.etcd"),
  // The boot sequence and the start of services: runtime/v1alpha1/v1alpha1_sequencer_tasks.go, system/services.
  key("machine.type"),
  key("machine.disks"),
  key("machine.env"),
  kind("EnvironmentConfig"),
  kind("SecurityProfileConfig"),
  setting("machine.files", (documents) => maps(valueAt(documents, "machine.files")).filter(({ path }) => path !== criCustomization)),
  // From 1.14 on, controllers/files/udev.go reloads the rules, and controllers/cri/service.go restarts the container runtime.
  ...[
    key("machine.files"),
    key("machine.udev"),
    key("machine.baseRuntimeSpecOverrides"),
    kind("RegistryAuthConfig"),
    setting("machine.registries.config.*.auth", (documents) => {
      const registries = Object.entries(valueAt(documents, "machine.registries.config") ?? {});
      return Object.fromEntries(registries.map(([host, config]) => [host, at(config, "auth")]));
    }),
  ].map((one) => ({ ...one, liveFrom: 14 })),
  // controllers/block/volume_manager.go does not provision, open or format a volume again once it is ready.
  key("machine.systemDiskEncryption"),
  key("machine.features.diskQuotaSupport"),
  setting("VolumeConfig", (documents) =>
    Object.fromEntries(ofKind(documents, "VolumeConfig").map((volume) => [volume.name, { ...layoutOf(volume), mount: volume.mount }])),
  ),
  ...[...Object.keys(userVolumes), "ExistingVolumeConfig"].map((name) =>
    existing(
      name,
      (documents) => ofKind(documents, name),
      (old, next) => next !== undefined && !isSame(layoutOf(old), layoutOf(next)),
    ),
  ),
  // controllers/runtime/kernel_module_spec.go neither unloads nor reloads a module.
  existing(
    "removed or changed kernel modules",
    (documents) => [...maps(valueAt(documents, "machine.kernel.modules")), ...ofKind(documents, "KernelModuleConfig")],
    (old, next) => next === undefined || !isSame(old.parameters, next.parameters),
  ),
  // `StartAllServices` waits for an extension, which may wait for its configuration.
  existing(
    "removed ExtensionServiceConfig",
    (documents) => ofKind(documents, "ExtensionServiceConfig"),
    (_, next) => next === undefined,
  ),
];

/** The settings of each volume, by the id that Talos gives it. STATE and EPHEMERAL exist without a document. */
function volumesOf(documents: Documents): ReadonlyMap<string, Document> {
  const volumes = new Map<string, Document>();
  for (const document of documents) {
    const [documentKind = "", name] = identityOf(document).split("/");
    const prefix = documentKind === "VolumeConfig" ? "" : at(userVolumes, documentKind);
    if (prefix !== undefined) volumes.set(`${prefix}${name}`, document);
  }
  for (const name of ["STATE", "EPHEMERAL"]) {
    if (!isSet(volumes.get(name)?.encryption))
      volumes.set(name, { encryption: valueAt(documents, `machine.systemDiskEncryption.${name.toLowerCase()}`) });
  }
  return volumes;
}

/** What decides whether a key opens its slot. A KMS may move to another endpoint, and TPM options apply only to enrollment. */
const keysOf = (volume: Document): string[] =>
  maps(at(volume, "encryption", "keys")).map((one) => {
    const source = ["static", "nodeID", "kms", "tpm"].find((name) => one[name]);
    return JSON.stringify([Number(one.slot ?? 0), source, at(one, "static", "passphrase"), one.lockToState === true]);
  });

const read = (text: string): Documents => decodeDocuments(parseDocuments(text), releaseOf()).documents;

/** Whether a configuration seals the key of any volume to the TPM. */
export const sealsToTpm = (config: string): boolean =>
  [...volumesOf(read(config)).values()].some((volume) => maps(at(volume, "encryption", "keys")).some(({ tpm }) => tpm));

/** Implements `needsOfState` of the port. Nobody reaches a machine through an address on a loopback or dummy link. */
export function needsOfState(config: string): { addresses: string[]; volumes: string[] } {
  const documents = read(config);
  const isLocked = (volume: Document): boolean => maps(at(volume, "encryption", "keys")).some(({ lockToState }) => lockToState === true);
  return {
    addresses: ownValuesOf(documents).addresses.flatMap(({ address, isVirtual }) => (isVirtual ? [] : address)),
    volumes: [...volumesOf(documents)].flatMap(([name, volume]) => (isLocked(volume) ? name : [])),
  };
}

/** See encrypt.go and format.go in controllers/block/internal/volumes, and `Open` in internal/pkg/encryption. */
function changeOf(old: Document, next: Document): VolumeChange["change"] | undefined {
  const oldKeys = keysOf(old);
  const nextKeys = keysOf(next);
  if (oldKeys.length === 0 && nextKeys.length > 0) return "encrypt";
  if (oldKeys.length > 0 && nextKeys.length === 0) return "decrypt";
  if (oldKeys.length > 0 && !oldKeys.some((one) => nextKeys.includes(one))) return "replace-keys";
  const typeOf = (volume: Document): unknown => at(volume, "filesystem", "type") ?? "xfs";
  return typeOf(old) === typeOf(next) ? undefined : "filesystem";
}

/** What a change does at the next boot of this Talos version. The result contains no configuration value. */
export function effectsOf(wantedText: string, runningText: string, version: string): ConfigEffects {
  const { minor, newer } = releaseOf(version);
  const wanted = read(wantedText);
  const running = read(runningText);
  const changed = bootSettings.filter(({ differs, liveFrom = Number.POSITIVE_INFINITY }) => minor < liveFrom && differs(wanted, running));
  const oldVolumes = volumesOf(running);
  const volumes = [...volumesOf(wanted)].flatMap(([volume, next]) => {
    const old = oldVolumes.get(volume);
    const change = old && changeOf(old, next);
    return change ? { volume, change } : [];
  });
  return { atBoot: [...new Set(changed.map(({ name }) => name))], volumes, isComplete: !newer };
}
