import { factoryInstaller, LightsoutError, publicFactory, versionPlaceholder } from "#events";
import { parseBase } from "./base.ts";
import { decodeDocuments } from "./decode.ts";
import { asDocuments, at, type Document, isMap, kindOf, mainOf, maps, printDocuments, unpatchable, without } from "./documents.ts";
import { parseUsersYaml } from "./foreign.ts";
import { applyJsonPatch } from "./json-patch.ts";
import { givesNodeName, isProtectedLabel } from "./kubernetes.ts";
import { patchDocuments } from "./merge.ts";
import { type Release, releaseOf } from "./release.ts";
import { installsOnMirror, mirrorProblems } from "./rules/boot-mirror.ts";
import type { ConfigProblem } from "./rules/rule.ts";

/** Facts from the inventory that the machine's configuration must contain. */
export interface MachineFacts {
  readonly hostname: string;
  readonly role: "worker" | "control-plane";
  /** The installer of the machine's own schematic. Without it, the extensions are missing after the install. */
  readonly installer?: InstallerImage;
  /** The disk to install to, identified by its own serial or WWID: names such as `/dev/sda` change from boot to boot. */
  readonly disk?: { readonly serial: string } | { readonly wwid: string };
  readonly labels?: Readonly<Record<string, string>>;
  /** Taint key to `value:Effect`. */
  readonly taints?: Readonly<Record<string, string>>;
  /** Kernel modules to load, such as those of NVIDIA. */
  readonly modules?: readonly string[];
  /** Paths that Lightsout does not check, and leaves to Talos. */
  readonly unchecked?: readonly string[];
}

export interface InstallerImage {
  readonly schematic: string;
  /** With `v`: `v1.13.9`. */
  readonly version: string;
  /** Default `factory.talos.dev`. */
  readonly registry?: string;
  readonly secureBoot?: boolean;
  /** Default `metal`. */
  readonly platform?: string;
  /** The whole name, which replaces all other parts. It may have `{version}` in it. */
  readonly image?: string;
}

/** A machine configuration, and the settings that it cannot contain. */
export interface ComposedConfig {
  readonly text: string;
  readonly documents: readonly Document[];
  /** The installer that the base or a patch names, and that the declared one has replaced. */
  readonly replacedInstaller?: string;
  /** Warnings about the declared disk, if the base or a patch has a RAID array. */
  readonly diskProblems?: readonly ConfigProblem[];
  /** For workers: settings that kubelets may not set themselves (NodeRestriction). Set them through the Kubernetes API after the join. */
  readonly viaKubernetes: { readonly labels: Readonly<Record<string, string>>; readonly taints: Readonly<Record<string, string>> };
}

/** The modules that NVIDIA's drivers need. */
export const nvidiaModules: readonly string[] = ["nvidia", "nvidia_uvm", "nvidia_drm", "nvidia_modeset"];

/** `factory.talos.dev/metal-installer/<schematic>:<version>`. */
export function installerImage({
  image,
  platform,
  registry = publicFactory,
  schematic,
  secureBoot = false,
  version,
}: InstallerImage): string {
  return image?.replaceAll(versionPlaceholder, version) ?? factoryInstaller({ platform, registry, schematic, secureBoot }, version);
}

/**
 * Composes one machine's configuration: the base as `talosctl gen config` or talhelper wrote it, then the patches in their order (pool
 * before machine), then the facts from the inventory. Always pass the unpatched base, because patches append to lists. The result may still
 * be wrong: check it with `checkMachineConfig`. Throws `LO_MACHINE_CONFIG` and `LO_CONFIG_PATCH`.
 *
 * @param options.names names of the base and of each patch in errors; default `the base configuration` and `patch 1`
 */
export function composeMachineConfig(options: {
  base: string;
  patches?: readonly string[];
  facts: MachineFacts;
  names?: { readonly base: string; readonly patches: readonly string[] };
}): ComposedConfig {
  const { facts, names } = options;
  const release = { ...releaseOf(facts.installer?.version), unchecked: facts.unchecked };
  const patched = (options.patches ?? []).reduce(
    (documents, patch, index) => applyPatch(documents, patch, names?.patches[index] ?? `patch ${index + 1}`, release),
    decodeDocuments(parseBase(options.base, names?.base ?? "the base configuration"), release).documents,
  );
  const worker = facts.role === "worker";
  const labels = Object.entries(facts.labels ?? {});
  const taints = Object.entries(facts.taints ?? {});
  const viaKubernetes = {
    labels: Object.fromEntries(labels.filter(([key]) => worker && isProtectedLabel(key))),
    taints: Object.fromEntries(worker ? taints : []),
  };
  const documents = [
    hostname,
    install,
    modules,
    nodeSettings(
      labels.filter(([key]) => !worker || !isProtectedLabel(key)),
      worker ? [] : taints,
    ),
  ].reduce<Document[]>((now, makePatch) => patchDocuments(now, makePatch(now, facts), release), withoutSettings(patched, viaKubernetes));
  const given = at(kindOf(patched, "UnattendedInstallConfig"), "installer", "image") ?? at(mainOf(patched), "machine", "install", "image");
  return {
    text: printDocuments(documents),
    ...(facts.installer && typeof given === "string" && { replacedInstaller: given }),
    ...(facts.disk && { diskProblems: mirrorProblems(patched) }),
    documents,
    viaKubernetes,
  };
}

/** Removes the labels and taints that are set through Kubernetes: a worker that tries to set them itself is refused. */
function withoutSettings(documents: readonly Document[], { labels, taints }: ComposedConfig["viaKubernetes"]): Document[] {
  const drop = (holder: Document, field: string, unwanted: object): Document => {
    const given = holder[field];
    if (!isMap(given) || !Object.keys(unwanted).some((key) => Object.hasOwn(given, key))) return holder;
    const rest = Object.keys(unwanted).reduce(without, given);
    return Object.keys(rest).length > 0 ? { ...holder, [field]: rest } : without(holder, field);
  };
  return documents.map((one) => {
    if (one.kind === "KubeNodeConfig") return drop(drop(one, "labels", labels), "taints", taints);
    return isMap(one.machine) ? { ...one, machine: drop(drop(one.machine, "nodeLabels", labels), "nodeTaints", taints) } : one;
  });
}

type MakePatch = (now: readonly Document[], facts: MachineFacts) => Document[];

const main = (machine: object): Document => ({ machine });
const document = (kind: string, content: object): Document => ({ apiVersion: "v1alpha1", kind, ...content });

/** A host name needs `auto: off`. Otherwise the generated `auto: stable` stays, and Talos refuses both together. */
const hostname: MakePatch = (now, facts) => {
  const own = kindOf(now, "HostnameConfig");
  const given = own ? own.hostname : at(mainOf(now), "machine", "network", "hostname");
  const name = givesNodeName(now, given, facts.hostname) ? given : facts.hostname;
  return own ? [document("HostnameConfig", { hostname: name, auto: "off" })] : [main({ network: { hostname: name } })];
};

const install: MakePatch = (now, { disk: declared, installer }) => {
  const disk = installsOnMirror(now) ? undefined : declared;
  const image = installer && installerImage(installer);
  const unattended = kindOf(now, "UnattendedInstallConfig");
  if (unattended) {
    const own = disk && ("serial" in disk ? `disk.serial == ${JSON.stringify(disk.serial)}` : `disk.wwid == ${JSON.stringify(disk.wwid)}`);
    // A patch that does not repeat the selector removes it.
    const match = own ?? at(unattended, "provisioning", "diskSelector", "match");
    const content = { ...(image && { installer: { image } }), ...(match !== undefined && { provisioning: { diskSelector: { match } } }) };
    return [document("UnattendedInstallConfig", content)];
  }
  // Remove the base's disk, which would be misleading, and its selector, which would be merged with ours.
  const cleared = disk && at(mainOf(now), "machine", "install") ? [main({ install: { disk: deletion, diskSelector: deletion } })] : [];
  return image || disk ? [...cleared, main({ install: { ...(image && { image }), ...(disk && { diskSelector: disk }) } })] : [];
};

const deletion = { $patch: "delete" };

const modules: MakePatch = (now, facts) => {
  const documents = now.filter((one) => one.kind === "KernelModuleConfig").map(({ name }) => name);
  const listed = maps(
    at(
      now.find((one) => one.kind === undefined),
      "machine",
      "kernel",
      "modules",
    ),
  ).map(({ name }) => name);
  const missing = (facts.modules ?? []).filter((name) => !documents.includes(name) && !listed.includes(name));
  return missing.length > 0 ? [main({ kernel: { modules: missing.map((name) => ({ name })) } })] : [];
};

function nodeSettings(labels: readonly [string, string][], taints: readonly [string, string][]): MakePatch {
  return (now) => {
    if (labels.length === 0 && taints.length === 0) return [];
    const given = (labelsKey: string, taintsKey: string) => ({
      ...(labels.length > 0 && { [labelsKey]: Object.fromEntries(labels) }),
      ...(taints.length > 0 && { [taintsKey]: Object.fromEntries(taints) }),
    });
    // In 1.14 the document and the old fields exclude one another.
    return kindOf(now, "KubeNodeConfig")
      ? [document("KubeNodeConfig", given("labels", "taints"))]
      : [main(given("nodeLabels", "nodeTaints"))];
  };
}

/**
 * Applies the text of a strategic merge patch or a JSON patch to decoded documents, as the release does. Throws `LO_MACHINE_CONFIG` if the
 * text cannot be read, and `LO_CONFIG_PATCH` if Talos would refuse the patch; both messages begin with `name`.
 */
export function applyPatch(documents: readonly Document[], text: string, name: string, release: Release): Document[] {
  const values = parseUsersYaml(text, name);
  const [first] = values;
  try {
    if (Array.isArray(first) && values.length === 1) return decodeDocuments(applyJsonPatch(documents, first), release).documents;
    const patch = decodeDocuments(asDocuments(values, name, { repeats: release.minor >= 14 }), release, { patch: true });
    const problem = patch.problems.find(({ level }) => level === "error");
    if (problem) throw unpatchable(`${problem.path}: ${problem.message}`, problem.fix);
    return patchDocuments(documents, patch.documents, release);
  } catch (error) {
    if (!(error instanceof LightsoutError) || error.code !== "LO_CONFIG_PATCH") throw error;
    throw new LightsoutError(error.code, `${name}: ${error.message}`, { hint: error.hint ?? "Correct the patch", cause: error });
  }
}
