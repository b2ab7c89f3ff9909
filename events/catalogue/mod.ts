// Everything that these files export is taken for a built-in event.

export * from "./approval.ts";
export * from "./baseline.ts";
export * from "./cluster.ts";
export * from "./gpu.ts";
export * from "./machine.ts";
export * from "./node.ts";
export * from "./operator.ts";
export * from "./power.ts";
export * from "./repair.ts";
export * from "./run.ts";
export * from "./scale.ts";
export * from "./upgrade.ts";
