import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { readPage } from "#adapters/dashboard/assets.ts";

// Runs before `npm pack` and writes to dist/ what the package runs, because Node refuses TypeScript files below node_modules.
rmSync("dist", { recursive: true, force: true });
execFileSync("tsc", ["--project", "tsconfig.build.json"], { stdio: "inherit" });
for (const read of ["config/lightsout.schema.json", "deploy/kubernetes"]) cpSync(read, `dist/${read}`, { recursive: true });
for (const [name, bytes] of await readPage()) {
  const file = `dist/adapters/dashboard/page/${name}`;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, bytes);
}

// Only what the package exports needs types. The others would take megabytes.
const listing = ["--ignoreConfig", "--listFilesOnly", "--module", "nodenext", "functions/mod.ts", "functions/testing/mod.ts"];
const exported = new Set(
  execFileSync("tsc", listing, { encoding: "utf8" })
    .split("\n")
    .map((file) => resolve(file)),
);
for (const file of readdirSync("dist", { recursive: true, encoding: "utf8" }))
  if (file.endsWith(".d.ts") && !exported.has(resolve(file.replace(/\.d\.ts$/, ".ts")))) rmSync(`dist/${file}`);

// The tables of Talos's keys are read as files, when they are first needed.
cpSync("adapters/machineconfig/gen", "dist/adapters/machineconfig/gen", { recursive: true });

// Compiled files still import `#config/load.ts`. Node looks that up in the nearest package.json, and this one names the JavaScript.
const { imports, type, version } = JSON.parse(readFileSync("package.json", "utf8")) as Readonly<Record<string, unknown>>;
const compiled = (_: string, value: unknown) => (typeof value === "string" ? value.replace(/\.ts$/, ".js") : value);
writeFileSync("dist/package.json", JSON.stringify({ type, version, imports }, compiled, 2));
