import { LightsoutError } from "#events";
import { decodeDocuments } from "./decode.ts";
import { at, type Document, mainOf, parseDocuments } from "./documents.ts";
import { type Release, releaseOf } from "./release.ts";
import { clusterRule, conflictRule, documentRule, kubeSpanRule, versionRule } from "./rules/documents.ts";
import { fileRule } from "./rules/files.ts";
import { installRule, nvidiaRule } from "./rules/install.ts";
import { hostnameRule, networkRule, nodeRule } from "./rules/network.ts";
import { type ConfigProblem, type Expected, error, type Rule, softened } from "./rules/rule.ts";
import { secretRule } from "./rules/secrets.ts";
import { valueRule } from "./rules/values.ts";

const ownRules: readonly Rule[] = [
  clusterRule,
  versionRule,
  secretRule,
  installRule,
  nvidiaRule,
  hostnameRule,
  networkRule,
  nodeRule,
  fileRule,
];
/** Rules for what Talos refuses today. A later release may accept it. */
const talosRules: readonly Rule[] = [documentRule, conflictRule, kubeSpanRule, valueRule];

/**
 * Returns the problems of a machine configuration, errors first; empty when none is found. A machine whose configuration has an error is
 * not armed. Every key and type is checked, and so are the common mistakes in values. Messages contain no secrets.
 */
export function checkMachineConfig(config: string | readonly Document[], expected: Expected = {}): ConfigProblem[] {
  const read = typeof config === "string" ? attempt(config) : config;
  if ("code" in read) return [read];
  const release = { ...releaseOf(expected.version), unchecked: expected.unchecked };
  const { documents, problems } = decodeDocuments(read, release);
  const judged = judge(documents, release, expected);
  // A rule says more about a value than its type does.
  const explained = new Set(judged.filter(({ level }) => level === "error").map(({ path }) => path));
  const all = [...problems.filter(({ code, path }) => code !== "wrong-type" || !explained.has(path)), ...judged];
  return all.toSorted((a, b) => (a.level === b.level ? 0 : a.level === "error" ? -1 : 1));
}

function judge(documents: readonly Document[], release: Release, expected: Expected): ConfigProblem[] {
  const main = mainOf(documents);
  if (!main)
    return [error("incomplete", "", "There is no v1alpha1 document: the machine would stay in maintenance", "Render the base again")];
  const type = at(main, "machine", "type");
  const worker = type === "worker";
  if (!worker && type !== "controlplane" && type !== "init") {
    return [error("type", "machine.type", "This is neither controlplane nor worker", "Use controlplane or worker")];
  }
  const role = worker ? "worker" : "control-plane";
  const other = expected.role !== undefined && expected.role !== role;
  const subject = { documents, main, worker, release, expected };
  return [
    ...(other
      ? [
          error(
            "role",
            "machine.type",
            `This is the configuration of a ${role}, but the machine is a ${expected.role}`,
            "Use the other base",
          ),
        ]
      : []),
    ...ownRules.flatMap((rule) => rule(subject)),
    ...talosRules.flatMap((rule) => softened(rule(subject), release)),
  ];
}

function attempt(text: string): readonly Document[] | ConfigProblem {
  try {
    return parseDocuments(text);
  } catch (thrown) {
    if (thrown instanceof LightsoutError) return error("unreadable", "", thrown.message, thrown.hint ?? "Correct it");
    throw thrown;
  }
}
