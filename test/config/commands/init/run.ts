import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import type { InitOptions } from "#adapters/cli/mod.ts";
import { init } from "#config/commands/init/init.ts";

export const login = { user: "lightsout", password: "c0rrect-horse" };
export const env = { BMC_PASSWORD: login.password };

export function newFile(text?: string): string {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-init-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "lightsout.yaml");
  if (text !== undefined) writeFileSync(file, text, { mode: 0o600 });
  return file;
}

/** `init` of what listens on a port of this host, by flags or by somebody who answers. An error among the answers is thrown. */
export function run(
  file: string,
  port: number | undefined,
  more: Partial<InitOptions> & {
    answers?: (string | Error)[];
    env?: Readonly<Record<string, string>>;
    around?: Parameters<typeof init>[2];
  } = {},
) {
  const { answers, env: given = env, around, ...asked } = more;
  const questions: string[] = [];
  const said: string[] = [];
  const ask = async (question: string) => {
    questions.push(question.trim());
    const answer = answers?.shift() ?? new Error(`nobody answers: ${question}`);
    if (answer instanceof Error) throw answer;
    return answer;
  };
  const made = init(
    {
      addresses: ["127.0.0.1"],
      out: file,
      add: false,
      legacy: false,
      ...(port !== undefined && { port }),
      ...(answers === undefined && { user: login.user, passwordEnv: "BMC_PASSWORD" }),
      terminal: answers && { ask, askSecret: ask },
      say: (line) => said.push(line),
      ...asked,
    },
    given,
    around,
  );
  return { made, questions, said };
}
