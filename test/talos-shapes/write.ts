import { execFileSync } from "node:child_process";
import { copyFileSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

// `npm run talos-shapes -- v1.14.1` writes the keys and types of that release of Talos to adapters/machineconfig/gen. It needs Go.
const machinery = "github.com/siderolabs/talos/pkg/machinery";

/** Every word in quotes that could be the kind of a document. main.go keeps those that Talos reads. */
function possibleKinds(sources: string): string[] {
  const texts = globSync(join(sources, "config/types/**/*.go")).map((file) => readFileSync(file, "utf8"));
  return [...new Set(texts.flatMap((text) => text.match(/(?<=")[A-Z]\w+(?=")/g) ?? []))];
}

function write(version: string, cwd: string): void {
  const go = (...words: string[]) => execFileSync("go", words, { cwd, encoding: "utf8" });
  const source = `${machinery}@${version}`;
  copyFileSync(join(import.meta.dirname, "main.go"), join(cwd, "main.go"));
  go("mod", "init", "shapes");
  go("mod", "edit", "-require", source);
  const { Dir } = JSON.parse(go("mod", "download", "-json", source)) as { Dir: string };
  const kinds: unknown = JSON.parse(go("run", "-mod=mod", ".", ...possibleKinds(Dir)));
  const table = { generatedBy: `npm run talos-shapes -- ${version}`, source, licence: "MPL-2.0, https://mozilla.org/MPL/2.0/", kinds };
  // One key a line, so that the difference between two tables can be read.
  const text = JSON.stringify(table).replace(/"(?!of"|keys")[^"]+":\{/g, "\n$&");
  writeFileSync(`adapters/machineconfig/gen/talos-1.${version.split(".")[1]}.json`, `${text}\n`);
}

for (const version of process.argv.slice(2)) {
  const folder = mkdtempSync(join(tmpdir(), "talos-shapes-"));
  try {
    write(version, folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
