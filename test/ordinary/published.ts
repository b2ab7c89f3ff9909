// The cells that the manual shows. Playing them takes minutes, so their results are stored, and each cell's test checks its own.
import { readFileSync, writeFileSync } from "node:fs";
import type { Outcome } from "./table.ts";

/** The manual's words for the rows and columns, by table. */
export const published = {
  failures: {
    rows: {
      hang: "hangs",
      panic: "panics and reboots",
      "host off": "turns off",
      "cord, 10 min": "has no power for 10 minutes",
      "supply, 2 h": "has no power for 2 hours",
      "link, 10 min": "has no network for 10 minutes",
      "kubelet dead": "loses its kubelet",
      "never boots": "hangs and never boots again",
      "BMC dies after the verdict": "hangs, and loses power as its recovery begins",
      "supply, then setup": "gets a new power supply, and waits in its firmware setup",
      "cordoned, then off": "is cordoned, and turned off without a drain",
      "strip of two": "shares a dead power strip with another worker",
    },
    columns: {
      quick: "BMC",
      AMT: "Intel AMT",
      plug: "smart plug",
      "Proxmox VM": "Proxmox VM",
      WoL: "Wake-on-LAN",
      none: "no power control",
    },
  },
  hypervisor: {
    rows: { hang: "hangs", "host off": "turns off", "cord, 10 min": "has no power for 10 minutes" },
    columns: {
      BMC: "BMC",
      plug: "smart plug",
      HA: "BMC and Proxmox HA",
      "not declared": "no power control",
      "single host": "BMC, single host",
    },
  },
};

export const publishedIds: readonly string[] = Object.entries(published).flatMap(([name, { columns, rows }]) =>
  Object.keys(rows).flatMap((row) => Object.keys(columns).map((column) => `${name} / ${row} / ${column}`)),
);

export interface Result {
  /** Until both pods ran again; `null` if they never did. */
  readonly seconds: number | null;
  /** What the operator did, in the manual's words. */
  readonly work: readonly string[];
}

/** The manual's words for the operator's actions, by how each begins in the operator's log. */
const workWords = {
  unplugs: "unplug",
  resets: "reset",
  "powers on": "power on",
  "powers off": "power off",
  "lightsout attest": "confirm",
};

function describeAction(action: string): string {
  const known = Object.entries(workWords).find(([opening]) => action.startsWith(opening));
  if (known) return known[1];
  const command = /^lightsout ((?:power )?\S+)/.exec(action)?.[1];
  // Anything else is the label of a button, and the operator presses only those that approve.
  return command === undefined || command === "approve" ? "approve" : `\`${command}\``;
}

export const resultOf = ({ actions = [], podsAt }: Outcome): Result => ({
  seconds: Number.isFinite(podsAt) ? Math.round(podsAt / 1000) : null,
  work: actions.map(describeAction),
});

const file = new URL("published.json", import.meta.url);

export const readResults = (): Record<string, Result> => JSON.parse(readFileSync(file, "utf8"));

/** Stores the result of a cell, if the manual shows that cell. */
export function storeResult(id: string, outcome: Outcome): void {
  if (!publishedIds.includes(id)) return;
  const results = { ...readResults(), [id]: resultOf(outcome) };
  const lineOf = (cell: string): string => {
    const { seconds, work } = results[cell];
    return `  "${cell}": { "seconds": ${seconds}, "work": [${work.map((words) => JSON.stringify(words)).join(", ")}] }`;
  };
  const lines = publishedIds.filter((cell) => cell in results).map(lineOf);
  writeFileSync(file, `{\n${lines.join(",\n")}\n}\n`);
}
