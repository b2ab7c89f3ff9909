import { readFileSync, writeFileSync } from "node:fs";
import { generatedPages, written } from "./tables.ts";

/** `npm run docs`: writes the parts of the pages that follow from the code. */
for (const name of generatedPages) {
  const page = new URL(`../../${name}`, import.meta.url);
  writeFileSync(page, await written(readFileSync(page, "utf8")));
}
