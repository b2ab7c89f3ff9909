// The package.json beside this file may name only files of its own folder.
export * from "../../functions/mod.ts";
