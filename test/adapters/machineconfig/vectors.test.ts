import { readFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { describe, expect, it } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { applyPatch } from "#adapters/machineconfig/compose.ts";
import { decodeDocuments } from "#adapters/machineconfig/decode.ts";
import { at, isMap } from "#adapters/machineconfig/documents.ts";
import { kubernetesComponents, kubernetesVersion, withKubernetes } from "#adapters/machineconfig/kubernetes.ts";
import {
  checkMachineConfig,
  composeMachineConfig,
  diffConfig,
  parseDocuments,
  printDocuments,
  schematicId,
} from "#adapters/machineconfig/mod.ts";
import { releaseOf } from "#adapters/machineconfig/release.ts";
import { meaningOf } from "#adapters/machineconfig/scalars.ts";
import { LightsoutError } from "#events";
import { type Difference, merges, scalars, schematics, validations } from "./vectors/differences.ts";

function read<Case>(file: string): Case[] {
  const lines = readFileSync(new URL(`vectors/${file}.jsonl`, import.meta.url), "utf8").split("\n");
  const joined = (_: string, value: { parts?: number[] } | null) =>
    value?.parts?.map((index) => JSON.parse(lines[index] ?? "")).join("") ?? value;
  return lines.filter((line) => line.startsWith("{")).map((line) => JSON.parse(line, joined));
}

const refused = Symbol("refused");
function outcome(work: () => unknown): unknown {
  try {
    return work();
  } catch (error) {
    if (error instanceof LightsoutError) return refused;
    throw error;
  }
}

/** Fails if a case differs that is not named, and if a named one agrees. */
function expectAgreement(results: readonly { name: string; ours: unknown; theirs: unknown }[], known: readonly Difference[], release = "") {
  const named = known
    .filter(({ only }) => only?.includes(release) ?? true)
    .flatMap(({ cases }) => cases.filter((name) => release === "1.14-rc" || !name.startsWith("1.14 style")));
  for (const { name, ours, theirs } of results) if (!named.includes(name)) expect.soft(ours, name).toEqual(theirs);
  const differing = results.filter(({ ours, theirs }) => !isDeepStrictEqual(ours, theirs)).map(({ name }) => name);
  expect(differing.toSorted()).toEqual(named.toSorted());
}

/** Talos prints some empty fields that nobody set, and 5m as 5m0s. */
function essence(value: unknown, key = ""): unknown {
  if (value === null || (value === "" && /^(token|version|name|type)$/.test(key))) return undefined;
  if (typeof value === "string") return value.replace(/^(\d+[hm])(0m)?0s$/, "$1");
  if (Array.isArray(value)) return value.length > 0 ? value.map((item) => essence(item)) : undefined;
  if (!isMap(value)) return value;
  const entries = Object.entries(value)
    .map(([name, item]) => [name, essence(item, name)])
    .filter(([, item]) => item !== undefined);
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}

/** The documents by kind and name, read without Lightsout's code. */
function content(text: string): unknown {
  const documents = parseAllDocuments(text).map((document) => essence(document.toJS()));
  return Object.fromEntries(documents.filter(isMap).map((document) => [`${document.kind}/${document.name}`, document]));
}

function patched(base: string, patches: readonly string[], version: string): string {
  const release = releaseOf(version);
  const { documents } = decodeDocuments(parseDocuments(base), release);
  return printDocuments(patches.reduce((now, patch) => applyPatch(now, patch, "the patch", release), documents));
}

interface Held {
  readonly version?: readonly string[];
  readonly refused?: string;
  readonly holds?: unknown;
  readonly type?: string;
  readonly value?: unknown;
}

function heldByTalos({ holds, refused: why, type, value }: Held): unknown {
  if (why !== undefined) return refused;
  if (type === "time") return new Date(String(value));
  return holds ?? (type === "text" || typeof value !== "string" ? value : parse(value));
}

const places = { text: ["nodeLabels"], kubeletArg: ["kubelet", "extraArgs"], kubeletConfig: ["kubelet", "extraConfig"] };

describe.each([
  ["1.12", "v1.12.11", 211],
  ["1.13", "v1.13.9", 211],
  ["1.14-rc", "v1.14.0-rc.1", 267],
])("like Talos %s", (release, version, validated) => {
  const casesOf = <Case>(file: string) =>
    read<Case & { name: string; version: string[] }>(file).filter((one) => one.version.includes(release));

  it("a patch gives the same configuration, or is refused", () => {
    const results = casesOf<{ base: string; patch: string | string[]; result?: string }>("merge").map(({ base, name, patch, result }) => ({
      name,
      ours: outcome(() => content(patched(base, [patch].flat(), version))),
      theirs: result === undefined ? refused : content(result),
    }));
    expect(results).toHaveLength(260);
    expectAgreement(results, merges, release);
  });

  it("a configuration is taken or refused", () => {
    const results = casesOf<{ config: string; ok: boolean }>("validate").map(({ config, name, ok }) => {
      // Where Talos refuses, Lightsout's own rule against eth0 must not be the reason. The installer is Lightsout's own concern.
      const problems = checkMachineConfig(config, { version, kernelArgs: ok ? [] : ["net.ifnames=0"] });
      return { name, ours: !problems.some(({ code, level }) => level === "error" && !code.startsWith("installer-")), theirs: ok };
    });
    expect(results).toHaveLength(validated);
    expectAgreement(results, validations, release);
  });

  it("a scalar in a patch reaches the machine with its meaning", () => {
    const results = read<Record<string, Held | Held[]> & { written: string }>("scalars").flatMap((one) =>
      Object.entries(places).map(([place, below]) => {
        const keys = ["machine", ...below, "a"];
        const patch = `${keys.map((key, depth) => `${" ".repeat(depth)}${key}:`).join("\n")} ${one.written}\n`;
        const ours = outcome(() => meaningOf(at(parseDocuments(patched("machine: {}", [patch], version)), 0, ...keys)));
        const held = [one[place]].flat().find((answer) => answer?.version?.includes(release) ?? true);
        return { name: `${place}: ${one.written}`, ours, theirs: heldByTalos(held ?? {}) };
      }),
    );
    expect(results).toHaveLength(336);
    expectAgreement(results, scalars, release);
  });

  it("an upgrade of Kubernetes changes the five images of a generated control plane, and a diff shows only those", () => {
    const before = casesOf<{ controlplane: string }>("generated")[0]?.controlplane ?? "";
    const after = kubernetesComponents.reduce((text, component) => withKubernetes(text, component, "v1.35.99") ?? text, before);
    expect(kubernetesComponents.map((component) => kubernetesVersion(after, component))).toEqual(Array(5).fill("v1.35.99"));
    expect(diffConfig(before, after)).toMatchObject(Array(5).fill({ is: "different", path: expect.stringMatching(/image$/) }));
    expect(checkMachineConfig(after, { version })).toEqual(checkMachineConfig(before, { version }));
  });

  it.each(casesOf<{ controlplane: string; worker: string }>("generated"))("what talosctl generates passes the check: $name", (bases) => {
    for (const [role, base] of [
      ["control-plane", bases.controlplane],
      ["worker", bases.worker],
    ] as const) {
      const expected = { role, version, hostname: "node-1", schematic: "a".repeat(64) };
      const facts = { ...expected, installer: expected, disk: { serial: "010" }, labels: { rack: "1.10" }, taints: { a: "b:NoSchedule" } };
      expect(content(patched(base, [], version))).toEqual(content(base));
      expect(checkMachineConfig(composeMachineConfig({ base, facts }).text, expected)).toEqual([]);
    }
  });
});

it("a schematic gets the id that the Image Factory gives it, or is refused", () => {
  const results = read<{ name: string; schematic: string; id?: string }>("schematics").map(({ id, name, schematic }) => ({
    name,
    ours: outcome(() => parseDocuments(schematic).map(schematicId)[0] ?? refused),
    theirs: id ?? refused,
  }));
  expect(results).toHaveLength(86);
  expectAgreement(results, schematics);
});
