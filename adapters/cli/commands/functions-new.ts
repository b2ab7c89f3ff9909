import { type Command, Option } from "commander";
import { shellWord } from "#plain";
import { Failure } from "../failure.ts";
import type { NewFunctionOptions, Shell } from "../shell.ts";

type Template = NonNullable<NewFunctionOptions["template"]>;

/** What each template does, and the data of an event that tries it. */
const templates: Readonly<Record<Template, { readonly does: string; readonly data: string }>> = {
  restart: { does: "restarts a machine and reports it in chat", data: "machine=worker-01" },
  nightly: {
    does: "powers machines off at 22:00 UTC and on at 06:00. Set your machines and time zone at its top",
    data: "at=2026-01-01T22:00:00Z",
  },
  canary: { does: "upgrades Talos on one machine, checks it, and rolls the version out", data: "machine=worker-01 version=v1.14.0" },
  rebuild: { does: "wipes a machine, reinstalls it over PXE and reports it in chat", data: "machine=worker-01" },
};

/** `functions new`: writes a function and its test, and prints how to run them. `functions link` only prepares the folder. */
export function functionsNewCommand(functions: Command, shell: Shell): void {
  functions
    .command("new")
    .description("write a function and a passing test")
    .argument("<name>", "the name of the function and of its event, such as link-down")
    .option("--folder <folder>", "the folder of your functions", "own")
    .addOption(new Option("--template <template>", "the example to start from").choices(Object.keys(templates)).default("restart"))
    .action(
      shell.action(async (name: string, { folder, template }: { folder: string; template: Template }) => {
        if (!shell.hooks.newFunction)
          throw new Failure("failed", "This program cannot write functions", { hint: "Use the lightsout command" });
        const written = await shell.hooks.newFunction({ folder, name, template });
        shell.show(written, () => [
          `Wrote ${written.file} and ${written.test}. The function ${templates[template].does}.`,
          `Test it:            node --test ${shellWord(written.test)}`,
          `Run it in the lab:  lightsout demo --functions ${shellWord(folder)}`,
          `Then trigger it:    lightsout emit ${name} ${templates[template].data}`,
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
