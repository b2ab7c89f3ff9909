import { explain, LightsoutError } from "#events";
import { decodeText } from "../files/decode.ts";
import { isAbsent } from "../files/error.ts";
import { readBytesSync } from "../files/read.ts";
import { createMachineConfigs, type Declaration } from "./configs.ts";
import { decodeDocuments } from "./decode.ts";
import { asDocuments, parseYaml } from "./documents.ts";
import { releaseOf } from "./release.ts";
import { type ConfigProblem, error } from "./rules/rule.ts";

/** What can be said about a machine's configuration without its secrets. */
export interface OfflineVerdict {
  readonly problems: readonly ConfigProblem[];
  /** Why the configuration was not checked as a whole. */
  readonly incomplete?: string;
  /** Its base or patches lack secrets, or have placeholders for them. */
  readonly lacksSecrets?: boolean;
}

/** The marks of SOPS, age, git-crypt and Ansible Vault. */
const encrypted = /ENC\[AES256_GCM,|^(age-encryption\.org\/|-----BEGIN AGE ENCRYPTED|.GITCRYPT|\$ANSIBLE_VAULT;)/;
const ofSecrets = ["secret-missing", "secret-placeholder"];

/**
 * Returns a function that checks a declaration as far as its files are at hand. Without all of them, it checks each patch by itself.
 *
 * @param mayBeAbsent whether a patch may exist only where Lightsout runs. A base always may
 */
export function createOfflineCheck(mayBeAbsent: (patch: string) => boolean): (machine: string, of: Declaration) => Promise<OfflineVerdict> {
  const files = new Map<string, Content>();
  const contentOf = (file: string): Content => files.get(file) ?? (files.set(file, read(file)).get(file) as Content);
  const judged = new Map<string, readonly ConfigProblem[]>();
  const judgePatch = (file: string, declaration: Declaration): readonly ConfigProblem[] => {
    const content = contentOf(file);
    if (content.is === "encrypted" || (content.is === "not here" && mayBeAbsent(file))) return [];
    if (content.is !== "plain") return [error("unreadable", "", `The patch ${file} is ${content.is}`, "Commit it, or correct its path")];
    const key = JSON.stringify([file, declaration.version, declaration.unchecked]);
    const problems = judged.get(key) ?? checkPatch(content.text, file, declaration);
    judged.set(key, problems);
    return problems;
  };
  const whyIncomplete = ({ base, patches, version }: Declaration): string | undefined => {
    if (version === undefined) return "talos.version is not declared";
    if (base === undefined) return "no base is declared";
    if (contentOf(base).is !== "plain") return `the base is ${contentOf(base).is}`;
    const lacking = patches.find((file) => contentOf(file).is !== "plain");
    return lacking && `the patch ${lacking} is ${contentOf(lacking).is}`;
  };
  return async (machine, declaration) => {
    const incomplete = whyIncomplete(declaration);
    if (incomplete !== undefined) return { incomplete, problems: declaration.patches.flatMap((file) => judgePatch(file, declaration)) };
    const all = await createMachineConfigs(() => declaration).problems(machine);
    const problems = all.filter(({ code }) => !ofSecrets.includes(code));
    return { problems, lacksSecrets: problems.length < all.length };
  };
}

type Content = { readonly is: "plain"; readonly text: string } | { readonly is: "encrypted" | "not here" | `not readable (${string})` };

function read(file: string): Content {
  try {
    const bytes = readBytesSync(file, "machineConfig");
    // age and git-crypt write no text.
    if (encrypted.test(bytes.toString("latin1"))) return { is: "encrypted" };
    const { text } = decodeText(bytes, "machineConfig", file);
    return encrypted.test(text) ? { is: "encrypted" } : { is: "plain", text };
  } catch (thrown) {
    return { is: isAbsent(thrown) ? "not here" : `not readable (${explain(thrown)})` };
  }
}

/** The syntax of a patch, and the keys and types of a strategic merge patch. Whether a JSON patch applies depends on the base. */
function checkPatch(text: string, file: string, { unchecked, version }: Declaration): readonly ConfigProblem[] {
  const release = { ...releaseOf(version), unchecked };
  try {
    const values = parseYaml(text, file);
    if (Array.isArray(values[0]) && values.length === 1) return [];
    const { problems } = decodeDocuments(asDocuments(values, file, { repeats: release.minor >= 14 }), release, { patch: true });
    return problems.map((problem) => ({ ...problem, message: `${problem.message} (in ${file})` }));
  } catch (thrown) {
    if (!(thrown instanceof LightsoutError)) throw thrown;
    return [error("unreadable", "", thrown.message, thrown.hint ?? "Correct it")];
  }
}
