import { explain, LightsoutError } from "#events";
import { decodeText } from "../files/decode.ts";
import { isAbsent } from "../files/error.ts";
import { readBytesSync } from "../files/read.ts";
import { requireNoBlanks } from "./blanks.ts";
import { createMachineConfigs, type Declaration } from "./configs.ts";
import { decodeDocuments } from "./decode.ts";
import { asDocuments, parseYaml } from "./documents.ts";
import { type Foreign, foreignIn, isCipher } from "./foreign.ts";
import { releaseOf } from "./release.ts";
import { type ConfigProblem, error } from "./rules/rule.ts";

/** What can be said about a machine's configuration without its secrets. */
export interface OfflineVerdict {
  readonly problems: readonly ConfigProblem[];
  /** Why the configuration was not checked as a whole. */
  readonly incomplete?: string;
  /** Its base or patches lack secrets, or have placeholders for them. */
  readonly lacksSecrets?: boolean;
  /** Its files that stand in for the real ones, such as an encrypted base. Lightsout could not use them as they are. */
  readonly standIns?: readonly Foreign[];
}

const ofSecrets = ["secret-missing", "secret-placeholder"];

/**
 * Returns a function that checks a declaration as far as its files are at hand. Without all of them, it checks each patch by itself.
 *
 * @param mayBeAbsent whether a patch may exist only where Lightsout runs. A base always may
 */
export function createOfflineCheck(mayBeAbsent: (patch: string) => boolean): (machine: string, of: Declaration) => Promise<OfflineVerdict> {
  const files = new Map<string, Content>();
  const contentOf = (file: string): Content => files.get(file) ?? (files.set(file, inspectFile(file)).get(file) as Content);
  const judged = new Map<string, readonly ConfigProblem[]>();
  const judgePatch = (file: string, declaration: Declaration): readonly ConfigProblem[] => {
    const content = contentOf(file);
    if (content.foreign || (content.absent && mayBeAbsent(file))) return [];
    if (content.text === undefined)
      return [error("unreadable", "", `The patch ${file} is ${content.is}`, "Commit it, or correct its path")];
    const key = JSON.stringify([file, declaration.version, declaration.unchecked]);
    const problems = judged.get(key) ?? checkPatch(content.text, file, declaration);
    judged.set(key, problems);
    return problems;
  };
  const whyIncomplete = ({ base, patches, version }: Declaration): string | undefined => {
    if (version === undefined) return "talos.version is not declared";
    if (base === undefined) return "no base is declared";
    if (contentOf(base).text === undefined) return `the base is ${contentOf(base).is}`;
    const lacking = patches.find((file) => contentOf(file).text === undefined);
    return lacking && `the patch ${lacking} is ${contentOf(lacking).is}`;
  };
  return async (machine, declaration) => {
    const incomplete = whyIncomplete(declaration);
    if (incomplete !== undefined) {
      const { base, patches } = declaration;
      const foreign = (base === undefined ? patches : [base, ...patches]).flatMap((file) => contentOf(file).foreign ?? []);
      const wrong = foreign.filter(({ standsIn }) => !standsIn).map(({ fix, message }) => error("unreadable", "", message, fix));
      const problems = [...wrong, ...patches.flatMap((file) => judgePatch(file, declaration))];
      return { incomplete, problems, standIns: foreign.filter(({ standsIn }) => standsIn) };
    }
    const all = await createMachineConfigs(() => declaration).problems(machine);
    const problems = all.filter(({ code }) => !ofSecrets.includes(code));
    // Composing stops at the first patch that is wrong, and a pull request may have several.
    const hasStopped = problems.some(({ code }) => code === "unreadable");
    const ofPatches = hasStopped ? declaration.patches.flatMap((file) => judgePatch(file, declaration)) : [];
    if (ofPatches.some(({ level }) => level === "error")) return { problems: ofPatches };
    return { problems, lacksSecrets: problems.length < all.length };
  };
}

interface Content {
  /** Completes "the file is". */
  readonly is: string;
  /** Only of a plain file. */
  readonly text?: string;
  readonly foreign?: Foreign;
  readonly absent?: true;
}

/** What a base or a patch holds. */
export function inspectFile(file: string): Content {
  try {
    const bytes = readBytesSync(file, "machineConfig");
    // age and git-crypt write no text.
    const start = bytes.toString("latin1", 0, 100);
    const text = isCipher(start) ? start : decodeText(bytes, "machineConfig", file).text;
    const foreign = foreignIn(text, file);
    return foreign ? { is: foreign.is, foreign } : { is: "plain", text };
  } catch (thrown) {
    return isAbsent(thrown) ? { is: "not here", absent: true } : { is: `not readable (${explain(thrown)})` };
  }
}

/** The syntax of a patch, and the keys and types of a strategic merge patch. Whether a JSON patch applies depends on the base. */
function checkPatch(text: string, file: string, { unchecked, version }: Declaration): readonly ConfigProblem[] {
  const release = { ...releaseOf(version), unchecked };
  try {
    requireNoBlanks([file], [text]);
    const values = parseYaml(text, file);
    if (Array.isArray(values[0]) && values.length === 1) return [];
    const { problems } = decodeDocuments(asDocuments(values, file, { repeats: release.minor >= 14 }), release, { patch: true });
    return problems.map((problem) => ({ ...problem, message: `${problem.message} (in ${file})` }));
  } catch (thrown) {
    if (!(thrown instanceof LightsoutError)) throw thrown;
    return [error("unreadable", "", thrown.message, thrown.hint ?? "Correct it")];
  }
}
