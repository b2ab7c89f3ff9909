import type { Command } from "commander";
import { shellWord } from "#plain";
import { Failure } from "../failure.ts";
import type { Shell } from "../shell.ts";

/** `functions new`: writes a function and its test, and prints how to run them. `functions link` only prepares the folder. */
export function functionsNewCommand(functions: Command, shell: Shell): void {
  functions
    .command("new")
    .description("write a function and a passing test")
    .argument("<name>", "the name of the function and of its event, such as link-down")
    .option("--folder <folder>", "the folder of your functions", "own")
    .action(
      shell.action(async (name: string, { folder }: { folder: string }) => {
        if (!shell.hooks.newFunction)
          throw new Failure("failed", "This program cannot write functions", { hint: "Use the lightsout command" });
        const written = await shell.hooks.newFunction({ folder, name });
        shell.show(written, () => [
          `Wrote ${written.file} and ${written.test}. The function restarts a machine and reports it in chat.`,
          `Test it:            node --test ${shellWord(written.test)}`,
          `Run it in the lab:  lightsout demo --functions ${shellWord(folder)}`,
          `Then trigger it:    lightsout emit ${name} machine=worker-01`,
        ]);
        return "ok";
      }),
    );
  functions
    .command("link")
    .description("link this installation into your functions folder, for tests and editors")
    .option("--folder <folder>", "the folder of your functions", "own")
    .action(
      shell.action(async ({ folder }: { folder: string }) => {
        if (!shell.hooks.linkFunctions)
          throw new Failure("failed", "This program cannot link files", { hint: "Use the lightsout command" });
        const result = await shell.hooks.linkFunctions(folder);
        shell.show(result, () => [result.linked ? `Linked Lightsout into ${folder}` : `Lightsout is already installed for ${folder}`]);
        return "ok";
      }),
    );
}
