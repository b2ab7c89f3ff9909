import { writeFile } from "node:fs/promises";
import type { Command } from "commander";
import { Failure } from "../failure.ts";
import type { Shell } from "../shell.ts";

/** `nkey`: creates a key pair for NATS and prints the public key, which the NATS server needs. */
export function nkeyCommand(program: Command, shell: Shell): void {
  program
    .command("nkey")
    .description("create a key pair for NATS: write its seed to a new file, and print the public key for the NATS server")
    .argument("<file>", "a new file; only you can read it")
    .action(
      shell.action(async (file: string) => {
        // The NATS client is loaded only here, so that other commands do not wait for it.
        const { createNkey } = await import("#adapters/nats/dial.ts");
        const { publicKey, seed } = createNkey();
        await writeFile(file, `${seed}\n`, { mode: 0o600, flag: "wx" }).catch(({ code, message }: NodeJS.ErrnoException) => {
          throw code === "EEXIST"
            ? new Failure("failed", `${file} already exists, and a login may depend on it`, {
                hint: "Choose another file name, or remove the file first",
              })
            : new Failure("failed", `${file} cannot be written: ${message}`);
        });
        shell.show({ file, publicKey }, () => [publicKey]);
        return "ok";
      }),
    );
}
