#!/usr/bin/env node
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import module from "node:module";
import { fileURLToPath } from "node:url";
import { isNewEnough, link, needed } from "./node.js";

// A checkout runs its TypeScript files; an installed package has JavaScript instead. If this Node is too old, start the one that `npm ci`
// provided in the checkout.
if (isNewEnough(process.versions.node)) {
  const isCheckout = existsSync(fileURLToPath(new URL("./main.ts", import.meta.url)));
  // Without the cache, every command removes the types of its files again. Node's default folder is in /tmp, where others can write.
  if (isCheckout) module.enableCompileCache(fileURLToPath(new URL("../node_modules/.cache/lightsout", import.meta.url)));
  await import(isCheckout ? "./main.ts" : "../dist/config/main.js");
} else if (existsSync(link)) {
  const child = spawn(link, process.argv.slice(1), { stdio: "inherit" });
  // Forward signals to the child process, which does the work.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => child.kill(signal));
  child.on("exit", (status, signal) => {
    process.exitCode = status ?? (signal === "SIGINT" ? 130 : 143);
  });
} else {
  console.error(`lightsout: ${needed}. Install it from https://nodejs.org`);
  process.exitCode = 1;
}
