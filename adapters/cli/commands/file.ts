import type { Command } from "commander";
import { listed } from "#plain";
import { Failure } from "../failure.ts";
import { asIs } from "../layout.ts";
import type { Shell } from "../shell.ts";

/** `file`: prints a file of the package, so that a command needs to know neither where nor how Lightsout is installed. */
export function fileCommand(program: Command, shell: Shell): void {
  program
    .command("file")
    .description("print a manifest or an example that comes with Lightsout, or list them; needs no server")
    .argument("[name]", "the file's name, such as rbac.yaml, or its path in the list")
    .action(
      shell.action(async (name: string | undefined) => {
        if (!shell.hooks.shippedFiles) throw new Failure("failed", "This program has no files", { hint: "Use the lightsout command" });
        const files = await shell.hooks.shippedFiles();
        const paths = [...files.keys()];
        if (name === undefined) {
          shell.show({ files: paths }, () => asIs(paths.join("\n")));
          return "ok";
        }
        const found = paths.filter((path) => `/${path}`.endsWith(`/${name}`));
        const [path] = found;
        if (path === undefined)
          throw new Failure("usage", `Lightsout has no file named ${name}`, { hint: "List the files: lightsout file" });
        if (found.length > 1) throw new Failure("usage", `Several files are named ${name}`, { hint: `Give the path: ${listed(found)}` });
        const text = files.get(path) ?? "";
        shell.show({ path, text }, () => asIs(text));
        return "ok";
      }),
    );
}
