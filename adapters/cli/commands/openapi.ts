import type { Command } from "commander";
import type { Shell } from "../shell.ts";
import { jsonLines } from "../text.ts";

/** `openapi`: prints the OpenAPI document of the HTTP API, without asking a server. */
export function openapiCommand(program: Command, shell: Shell): void {
  program
    .command("openapi")
    .description("print the HTTP API as an OpenAPI 3.1 document; needs no server")
    .action(
      shell.action(async () => {
        // The routes are loaded only here, so that other commands do not wait for them.
        const [{ createDocument }, { routes }, { builtinEvents }] = await Promise.all([
          import("#adapters/http/openapi/document.ts"),
          import("#adapters/http/routes/mod.ts"),
          import("#events"),
        ]);
        for (const line of jsonLines(createDocument(routes, { version: program.version() ?? "", events: builtinEvents })))
          shell.hooks.out(line);
        return "ok";
      }),
    );
}
