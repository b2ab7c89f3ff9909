import { accessSync, constants, existsSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { isJobCheck } from "#adapters/checks/port.ts";
import { readJobTemplate } from "#adapters/cluster/kubernetes/checks/template.ts";
import type { AnyBmc } from "#adapters/power/drivers.ts";
import type { AnyOutlet } from "#adapters/power/mains/drivers.ts";
import type { BmcTls } from "#adapters/power/tls.ts";
import { isUrl } from "#adapters/values.ts";
import { present } from "#events";
import { type AccessTrouble, writableByOthers, writableInside } from "./file-access.ts";
import { withImagePaths } from "./firmware.ts";
import { type ApiTls, hasTls } from "./http.ts";
import { unrunnable } from "./outlet-programs.ts";
import type { ConfigFinding } from "./problem.ts";
import type { Config } from "./schema.ts";
import type { SnapshotsConfig } from "./snapshots.ts";
import type { MachineTalos } from "./talos-merge.ts";

type Absolute = (path: string) => string;

/**
 * Makes all paths in the configuration absolute.
 *
 * @param from.given for files that people provide; @param from.kept for files that Lightsout writes, and for the STOP file
 */
export function withPaths(config: Config, { given, kept }: { given: Absolute; kept: Absolute }): Config {
  // A person provides the kubeconfig, or Lightsout writes it when it creates a cluster.
  const ofKubeconfig = (path: string) => (existsSync(given(path)) ? given : kept)(path);
  // Earlier versions kept the store next to the configuration. Keep using it: a new store would be missing all holds and runs.
  const ofStore = (path: string) => (existsSync(given(path)) && !existsSync(kept(path)) ? given : kept)(path);
  return {
    ...config,
    store: config.store.kind === "embedded" ? { ...config.store, path: ofStore(config.store.path) } : withTlsFiles(config.store, given),
    http: { ...config.http, tls: ofApi(config, { given, kept }) },
    machines: config.machines.map(({ bmc, checks, mains, talos, ...machine }) => ({
      ...machine,
      ...present({
        bmc: bmc && ofDevice(bmc, given),
        checks: checks?.map((check) => (isJobCheck(check) ? withFile(check, "job", given) : check)),
        firmware: machine.firmware?.map((entry) => withImagePaths(entry, given)),
        mains: mains?.map((outlet) => ofDevice(outlet, given)),
        talos: talos && {
          ...ofTalos(talos, given),
          ...(talos.follow && { copies: kept(join("followed-configs", config.site, machine.name)) }),
        },
      }),
    })),
    ...present({
      talos: config.talos && withFile(config.talos, "talosconfig", given),
      alertmanager: config.alertmanager && { ...config.alertmanager, tls: withFile(config.alertmanager.tls, "ca", given) },
      autoscaler: config.autoscaler && withTlsFiles(config.autoscaler, given),
      nats: config.nats && withTlsFiles(config.nats, given),
      mqtt: config.mqtt && withTlsFiles(config.mqtt, given),
      bmcEvents: config.bmcEvents && withTlsFiles(config.bmcEvents, given),
      etcd: config.etcd && { ...config.etcd, ca: given(config.etcd.ca), cert: given(config.etcd.cert), key: given(config.etcd.key) },
      netboot: config.netboot && { ...withFile(config.netboot, "programs", given), assets: kept(config.netboot.assets) },
      snapshots: config.snapshots && { ...config.snapshots, to: ofTarget(config.snapshots.to, kept) },
      cni: config.cni && ("manifests" in config.cni ? { manifests: config.cni.manifests.map(given) } : config.cni),
    }),
    ...(config.cluster && { cluster: { ...config.cluster, kubeconfig: ofKubeconfig(config.cluster.kubeconfig) } }),
    ...(config.functions !== undefined && { functions: given(config.functions) }),
    storage: ofStorage(config.storage, given),
    stopFile: kept(config.stopFile),
    ...(given(config.stopFile) !== kept(config.stopFile) && { stopFileBeside: given(config.stopFile) }),
  };
}

/** For a section whose `tls` has only paths. */
function withTlsFiles<Section extends { readonly tls?: object | undefined }>(section: Section, absolute: Absolute): Section {
  if (!section.tls) return section;
  return { ...section, tls: Object.fromEntries(Object.entries(section.tls).map(([key, path]) => [key, absolute(path)])) };
}

function ofApi({ http: { tls }, store }: Config, { given, kept }: { given: Absolute; kept: Absolute }): ApiTls {
  if (tls.kind === "off") return tls;
  if (tls.kind === "files") return { ...tls, cert: given(tls.cert), key: given(tls.key) };
  const beside = store.kind === "embedded" ? join(dirname(store.path), "lightsout-api.pem") : "lightsout-api.pem";
  return { ...tls, file: kept(tls.file || beside) };
}

function ofDevice<Device extends AnyBmc | AnyOutlet>(device: Device, absolute: Absolute): Device {
  const ca = authorityOf(device);
  return "tls" in device && ca !== undefined ? { ...device, tls: { ...device.tls, ca: absolute(ca) } } : device;
}

/** The file with the certificate authority that verifies the device's certificate, if one is configured. */
const authorityOf = (device: AnyBmc | AnyOutlet | undefined) =>
  device && "tls" in device && device.tls?.verify === "ca" ? device.tls.ca : undefined;

function ofStorage({ http, truenas, ...rest }: Config["storage"], absolute: Absolute): Config["storage"] {
  const ofGate = <Gate extends { readonly tls: BmcTls }>(gate: Gate): Gate =>
    gate.tls.verify === "ca" ? { ...gate, tls: withFile(gate.tls, "ca", absolute) } : gate;
  return { ...rest, http: http.map(ofGate), ...(truenas && { truenas: ofGate(truenas) }) };
}

const ofTarget = (to: SnapshotsConfig["to"], absolute: Absolute) => ("folder" in to ? { folder: absolute(to.folder) } : to);

const ofTalos = ({ base, patches, ...talos }: MachineTalos, absolute: Absolute): MachineTalos => ({
  ...talos,
  ...(base !== undefined && { base: absolute(base) }),
  patches: patches.map(absolute),
});

function withFile<Key extends string, T extends { readonly [K in Key]?: string | undefined }>(section: T, key: Key, absolute: Absolute): T {
  const path = section[key];
  return path === undefined ? section : { ...section, [key]: absolute(path) };
}

/** A file or folder that the configuration names. All paths are absolute. */
export interface NamedFile {
  /** The path of keys in the configuration. */
  readonly at: readonly (string | number)[];
  readonly path: string;
  /** A description, as in "/etc/lightsout/kubeconfig, the kubeconfig, is not there". */
  readonly what: string;
  readonly kind: "file" | "folder";
  readonly secret: boolean;
  /** `start`: Lightsout cannot start without it; `use`: it is read when it is needed; `made`: Lightsout creates it when needed. */
  readonly needed: "start" | "use" | "made";
  /** Checks whether other users could change it. */
  readonly writers: (path: string) => AccessTrouble | undefined;
  /** It is installed on the host, so `config copy` leaves it where it is. */
  readonly isInstalled?: true;
  /** Checks its content. */
  readonly flaw?: (path: string) => AccessTrouble | undefined;
}

/** Lists every file and folder that the configuration names, each once, except those in references (`${file:path}`). */
export function namedFiles(config: Config): readonly NamedFile[] {
  const found = new Map<string, NamedFile>();
  const add = (at: NamedFile["at"], path: string | undefined, what: string, more: Partial<NamedFile> = {}) => {
    if (path === undefined || found.has(path)) return;
    found.set(path, { at, path, what, kind: "file", secret: false, needed: "use", writers: writableByOthers, ...more });
  };
  const tree = { kind: "folder", needed: "start", writers: writableInside } as const;
  const { cluster, cni, functions, http, machines, netboot, snapshots, store, talos } = config;
  add(["functions"], functions, "the functions folder", tree);
  add(["cluster", "kubeconfig"], cluster?.kubeconfig, "the kubeconfig", { secret: true, needed: "made" });
  add(["talos", "talosconfig"], talos?.talosconfig, "the talosconfig", { secret: true });
  for (const key of ["ca", "cert", "key"] as const) add(["etcd", key], config.etcd?.[key], `etcd.${key}`, { secret: key === "key" });
  if (http.tls.kind === "files") {
    add(["http", "tls", "cert"], http.tls.cert, "the certificate of the API", { needed: "start" });
    add(["http", "tls", "key"], http.tls.key, "the key of the API's certificate", { secret: true, needed: "start" });
  }
  if (http.tls.kind === "self-signed" && hasTls(http.tls, http.listen.host))
    add(["http", "tls"], http.tls.file, "the API's generated key", { secret: true, needed: "made" });
  // Only check the folder: the mode of the store itself is corrected whenever it is opened.
  const beside = (path: string) => writableByOthers(dirname(path));
  if (store.kind === "embedded")
    add(["store", "embedded", "path"], store.path, "the store", { secret: true, needed: "made", writers: beside });
  else
    for (const [key, path] of Object.entries(store.tls ?? {}))
      add(["store", "nats", "tls", key], path, `store.tls.${key}`, { secret: key === "key", needed: "start" });
  add(["alertmanager", "tls", "ca"], config.alertmanager?.tls.ca, "the certificate authority of Alertmanager", { needed: "start" });
  for (const part of ["autoscaler", "mqtt", "nats", "bmcEvents"] as const)
    for (const [key, path] of Object.entries(config[part]?.tls ?? {}))
      add([part, "tls", key], path, `${part}.tls.${key}`, { secret: key === "key", needed: "start" });
  add(["netboot", "programs"], netboot?.programs, "the iPXE folder", tree);
  add(["netboot", "assets"], netboot?.assets, "the kernel folder", { kind: "folder", needed: "made" });
  if (snapshots && "folder" in snapshots.to)
    add(["snapshots", "to"], snapshots.to.folder, "the snapshot folder", { kind: "folder", needed: "made" });
  if (cni && "manifests" in cni)
    for (const [index, path] of cni.manifests.entries()) add(["cni", "manifests", index], path, "a CNI manifest");
  for (const { tls } of [config.storage.truenas ?? [], config.storage.http].flat())
    if (tls.verify === "ca") add(["storage"], tls.ca, "the certificate authority of a storage gate", { needed: "start" });
  // A name without a slash is looked up in PATH.
  const [program] = (cni && "command" in cni && cni.command) || [];
  if (program?.includes("/")) add(["cni", "command", 0], resolve(program), "the program that installs the CNI");
  for (const [index, { bmc, checks = [], firmware = [], mains, name, pool, talos: own }] of machines.entries()) {
    for (const check of checks.filter(isJobCheck))
      add(["pools", pool, "checks", check.name, "job"], check.job, `the Job of the check ${check.name}`, {
        needed: "start",
        flaw: flawOfJob,
      });
    // Its checksum protects an image, so anybody may write it.
    for (const file of firmware.flatMap((entry) => [entry.bios, entry.bmc]).flatMap((version) => version?.image?.file ?? []))
      if (!isUrl(file)) add(["pools", pool, "firmware"], file, `a firmware image of ${name}`, { writers: () => undefined });
    const authority = authorityOf(bmc);
    add(["machines", index, "bmc", "tls", "ca"], authority, `the certificate authority of ${name}'s BMC`, { needed: "start" });
    for (const outlet of mains ?? []) {
      add(["machines", index, "mains"], authorityOf(outlet), `the certificate authority of ${name}'s outlet`, { needed: "start" });
      if (outlet.kind === "command")
        add(["machines", index, "mains"], outlet.program, `the program of ${name}'s outlet`, { flaw: unrunnable, isInstalled: true });
    }
    add(["machines", index, "talos", "config"], own?.base, `the base configuration of ${name}`, { secret: true });
    for (const patch of own?.patches ?? []) add(["machines", index, "talos", "patches"], patch, `a patch of ${name}`, { secret: true });
  }
  return [...found.values()];
}

/** Reports files that the configuration names if they are required at the start but missing, or if other users can change them. */
export function fileProblems(config: Config): readonly ConfigFinding[] {
  return namedFiles(config).flatMap(({ at, flaw, kind, needed, path, what, writers }): ConfigFinding[] => {
    if (needed === "start" && !isThere(path, kind)) {
      const fix = "Correct the path; it is relative to the folder of this file";
      return [{ path: at, message: `${path} is not a readable ${kind}`, fix }];
    }
    const trouble = writers(path) ?? flaw?.(path);
    return trouble ? [{ path: at, message: `${what}: ${trouble.message}`, fix: trouble.fix }] : [];
  });
}

/** Reports only what is wrong inside the named files that are here. */
export function contentProblems(config: Config): readonly ConfigFinding[] {
  return namedFiles(config).flatMap(({ at, flaw, kind, path, what }): ConfigFinding[] => {
    const trouble = flaw && isThere(path, kind) && flaw(path);
    return trouble ? [{ path: at, message: `${what}: ${trouble.message}`, fix: trouble.fix }] : [];
  });
}

function flawOfJob(path: string): AccessTrouble | undefined {
  const template = readJobTemplate(path);
  return typeof template === "string" ? { message: template, fix: "Compare it with the example: lightsout file gpu-load.yaml" } : undefined;
}

function isThere(path: string, what: "file" | "folder"): boolean {
  try {
    accessSync(path, constants.R_OK);
    return statSync(path).isDirectory() === (what === "folder");
  } catch {
    return false;
  }
}
