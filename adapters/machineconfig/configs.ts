import { stat } from "node:fs/promises";
import { LightsoutError, present } from "#events";
import { FileError } from "../files/error.ts";
import { readText } from "../files/read.ts";
import { withRunningFacts } from "./as-running.ts";
import { requireNoBlanks } from "./blanks.ts";
import { checkMachineConfig } from "./check.ts";
import { type ComposedConfig, composeMachineConfig, type InstallerImage, installerImage } from "./compose.ts";
import { type ConfigDifference, diffConfig, fingerprint, placeOf } from "./diff.ts";
import { createDigests } from "./digests.ts";
import { type Document, parseDocuments, printDocuments } from "./documents.ts";
import { createDuplicates, readVirtualAddresses } from "./duplicates.ts";
import { effectsOf, needsOfState, sealsToTpm } from "./effects.ts";
import {
  kubernetesComponents,
  kubernetesImage,
  kubernetesPatch,
  kubernetesVersion,
  namesImage,
  withImage,
  withKubernetes,
} from "./kubernetes.ts";
import type { ConfigProblem, Declared, FollowedMachines, FollowedSystem, MachineConfigs, Stated, Target } from "./port.ts";
import { redact } from "./redact.ts";
import { replacedSettings } from "./replaced-settings.ts";
import { replacementProblems } from "./rules/replaced-installer.ts";
import { error } from "./rules/rule.ts";
import { touchesSecret } from "./rules/secrets.ts";

/** What is declared for one machine. An absent field is not declared. */
export interface Declaration {
  readonly role: "worker" | "control-plane";
  /** Also the name of the machine's Node. */
  readonly hostname: string;
  /** Talos version, with `v`. `kubernetes` is written in the same way. */
  readonly version?: string;
  readonly kubernetes?: string;
  /** 64 hexadecimal digits. */
  readonly schematic?: string;
  /** Extensions of the schematic, if they are listed. */
  readonly extensions?: readonly string[];
  readonly kernelArgs?: readonly string[];
  /** Registry of the installer images; default `factory.talos.dev`. */
  readonly registry?: string;
  readonly secureBoot?: boolean;
  readonly platform?: string;
  /** A site's own installer, with `{version}` in its tag. */
  readonly installer?: string;
  /** Which of these values are declared, if some are merely defaults. */
  readonly stated?: Stated;
  readonly disk?: { readonly serial: string } | { readonly wwid: string };
  /** File with the base configuration, including its secrets. */
  readonly base?: string;
  /** The base is this machine's own. */
  readonly hasOwnBase?: true;
  /** Files with patches, in the order in which they are applied. */
  readonly patches: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  /** Taint key to `value:Effect`. */
  readonly taints: Readonly<Record<string, string>>;
  readonly modules: readonly string[];
  /** Machines with the same profile have the same hardware. */
  readonly profile: string;
  readonly dhcpHostname?: boolean;
  /** Paths that Lightsout does not check, and leaves to Talos. */
  readonly unchecked?: readonly string[];
}

/** The followed machines, with their files. */
export interface FollowedFiles extends FollowedMachines {
  /** Replaces the parts of a declaration that are known from the machine. */
  declare(machine: string, declaration: Declaration, copy?: Target["copy"]): Declaration;
}

/** Reports whether other users could change a file, with the command that fixes this; `undefined` if nobody else can. */
type Writers = (file: string) => { readonly message: string; readonly fix: string } | undefined;

/**
 * @param writtenFor returns `undefined` for a machine without a declaration
 * @param options.writers called for every file before it is read: a file that others can change is not used. By default nothing is checked
 */
export function createMachineConfigs(
  writtenFor: (machine: string) => Declaration | undefined,
  { followed, writers = () => undefined }: { followed?: FollowedFiles; writers?: Writers } = {},
): MachineConfigs {
  const declarationOf = (machine: string, copy?: Target["copy"]): Declaration | undefined => {
    const written = writtenFor(machine);
    return written && followed ? followed.declare(machine, written, copy) : written;
  };
  const of = (machine: string, copy?: Target["copy"]): Declaration & { readonly version: string; readonly schematic: string } => {
    const declaration = declarationOf(machine, copy);
    if (!declaration) throw undeclared(`Talos is not declared for ${machine}`, "talos");
    const { schematic, version } = declaration;
    if (version === undefined && followed?.has(machine)) throw notSaved(machine);
    if (version === undefined) throw undeclared(`The Talos version of ${machine} is not declared`, "talos.version");
    if (schematic === undefined) throw undeclared(`The schematic of ${machine} is not declared`, "talos.schematic or talos.extensions");
    return { ...declaration, version, schematic };
  };

  const compose = async (machine: string, { copy, met, ...target }: Target = {}, running?: string): Promise<Composed> => {
    const declaration = { ...of(machine, copy), ...target };
    const { base, kubernetes, patches, role } = declaration;
    if (base === undefined) {
      if (followed?.has(machine)) throw notSaved(machine);
      throw new LightsoutError("LO_MACHINE_CONFIG", `${machine} has no base configuration`, {
        hint: `Set talos.base.${role === "worker" ? "worker" : "controlPlane"} in lightsout.yaml, or the machine's talos.config`,
      });
    }
    const [text, ...changes] = await Promise.all([base, ...patches].map((file) => read(machine, file, writers)));
    requireNoBlanks([base, ...patches], [text ?? "", ...changes]);
    const composed = composeMachineConfig({
      base: text ?? "",
      patches: changes,
      names: { base, patches },
      facts: { ...declaration, installer: installerOf(declaration, declaration.version) },
    });
    const runs = met && running !== undefined ? parseDocuments(running, "the running configuration") : undefined;
    const documents =
      kubernetes === undefined
        ? withVersions(composed.documents, followed?.of(machine).system?.kubernetes)
        : withAllImages(composed.documents, kubernetes, runs);
    return { ...composed, documents: met && runs ? withRunningFacts(documents, runs, met) : documents };
  };

  return {
    ...(followed && { followed }),
    versions: (machine) => (followed?.has(machine) ? undefined : writtenFor(machine)),
    digests: createDigests(declarationOf),
    duplicates: createDuplicates(declarationOf),
    virtualAddresses: (machine) => readVirtualAddresses(declarationOf(machine)),
    undeclared: (machine) => (["version", "base", "disk"] as const).filter((key) => declarationOf(machine)?.[key] === undefined),
    has(machine) {
      if (followed?.of(machine).system) return true;
      const declaration = declarationOf(machine);
      const { installer, schematic } = declaration?.stated ?? declaration ?? {};
      return declaration?.version !== undefined && (schematic ?? installer) !== undefined;
    },
    declared(machine) {
      const { disk, extensions, kubernetes, labels, profile, schematic, taints, version, ...rest } = of(machine);
      const image = (other: string) => installerImage(installerOf({ ...rest, schematic }, other));
      return {
        version,
        schematic,
        installer: image(version),
        labels,
        taints,
        profile,
        installerOf: image,
        ...(rest.stated && { stated: rest.stated }),
        ...(rest.hasOwnBase && { hasOwnBase: true }),
        ...(extensions && { extensions }),
        ...(kubernetes !== undefined && { kubernetes }),
        ...(disk && { disk }),
      } satisfies Declared;
    },
    async render(machine, target, running) {
      const { documents, viaKubernetes } = await compose(machine, target, running);
      return { text: printDocuments(documents), viaKubernetes };
    },
    async problems(machine, target) {
      try {
        const { diskProblems = [], documents, replacedInstaller } = await compose(machine, target);
        const declaration = of(machine);
        const installer = installerImage(installerOf(declaration, declaration.version));
        const replaced = followed?.of(machine).latest ? [] : replacementProblems(replacedInstaller, installer, declaration);
        return [...checkMachineConfig(documents, declaration), ...replaced, ...diskProblems];
      } catch (thrown) {
        if (thrown instanceof LightsoutError) return [problemOf(thrown)];
        throw thrown;
      }
    },
    async diff(machine, running, target) {
      const { documents } = await compose(machine, target, running);
      return diffConfig(documents, running).map(inWords);
    },
    replacedSettings: async (machine, running, target) =>
      replacedSettings((await compose(machine, target)).documents, parseDocuments(running, "the running configuration")),
    async baseChangedAt(machine) {
      const base = declarationOf(machine)?.base;
      return base === undefined ? undefined : (await stat(base).catch(() => undefined))?.mtimeMs;
    },
    compare(wanted, running) {
      const differences = diffConfig(wanted, running);
      return { lines: differences.map(inWords), secrets: differences.filter(touchesSecret).map(placeOf) };
    },
    effects: effectsOf,
    sealsToTpm,
    needsOfState,
    redact,
    fingerprint,
    withKubernetes,
    kubernetesPatch,
    kubernetesImage,
    kubernetesVersion,
  };
}

type Composed = Omit<ComposedConfig, "text">;

const installerOf = (
  { image, installer, platform, registry, schematic, secureBoot }: Partial<Declaration> & Target & { readonly schematic: string },
  version: string,
): InstallerImage => ({ schematic, version, ...present({ image: image ?? installer, platform, registry, secureBoot }) });

/** @param running if neither it nor the documents name the image of a component, the choice stays with Talos */
const withAllImages = (documents: readonly Document[], version: string, running?: readonly Document[]) =>
  kubernetesComponents
    .filter((component) => !running || namesImage(running, component) || namesImage(documents, component))
    .reduce((now, component) => withImage(now, component, version), documents);

/** Each component has its own version, because another tool may be in the middle of an upgrade. */
const withVersions = (documents: readonly Document[], versions: FollowedSystem["kubernetes"] = {}) =>
  kubernetesComponents.reduce((now, component) => {
    const version = versions[component];
    return version === undefined ? now : withImage(now, component, version);
  }, documents);

async function read(machine: string, file: string, writers: Writers): Promise<string> {
  const trouble = writers(file);
  if (trouble) throw new LightsoutError("LO_MACHINE_CONFIG", trouble.message, { hint: trouble.fix });
  try {
    return await readText(file, "machineConfig");
  } catch (thrown) {
    if (!(thrown instanceof FileError)) throw thrown;
    throw new LightsoutError("LO_MACHINE_CONFIG", `${file}, a part of the configuration of ${machine}, ${thrown.reason}`, {
      hint: thrown.systemCode ? "Correct the path in lightsout.yaml, or make the file readable for Lightsout" : thrown.hint,
      cause: thrown,
    });
  }
}

const problemOf = ({ code, hint, message }: LightsoutError): ConfigProblem =>
  error(code === "LO_NOT_DECLARED" ? "not-declared" : "unreadable", "", message, hint ?? "Correct it");

/** Formats a difference, such as `machine.install.image: declared "…", running "…"`. */
function inWords(difference: ConfigDifference): string {
  const { declared, is, running } = difference;
  const place = placeOf(difference);
  if (is === "missing") return `${place}: declared ${declared}, but missing`;
  if (is === "unwanted") return `${place}: not declared, running ${running}`;
  return `${place}: declared ${declared}, running ${running}`;
}

const notSaved = (machine: string) =>
  new LightsoutError("LO_NOT_DECLARED", `${machine} has talos.follow, but its configuration has not been saved yet`, {
    hint: "It is saved when the machine has been healthy for 10 minutes. For a new or dead machine, set talos.version and talos.config",
  });

const undeclared = (message: string, key: string) =>
  new LightsoutError("LO_NOT_DECLARED", message, { hint: `Set ${key} in lightsout.yaml, for the machine, its pool or all machines` });
