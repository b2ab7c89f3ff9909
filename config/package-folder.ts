import { fileURLToPath } from "node:url";

/** The checkout, or the installed package, whose code is in dist/. It has docs/ and deploy/. */
export const packageFolder: string = fileURLToPath(new URL(import.meta.url.endsWith(".ts") ? "../" : "../../", import.meta.url));
