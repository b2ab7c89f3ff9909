import { senders } from "#events";
import { table } from "./markdown.ts";

const columns = { person: "you", lightsout: "Lightsout", function: "your functions", program: "programs" } as const;
type Sender = keyof typeof columns;

/** The guard `ledger` decides these by the stored order. test/functions/own/senders.test.ts compares them with its verdicts. */
export const overrides = {
  "your power off": { person: true, lightsout: false, function: false, program: true },
  "your power on": { person: true, lightsout: true, function: true, program: true },
} as const;

const yesNo = (is: boolean): string => (is ? "yes" : "no");
const budgets = { none: "none", recoveries: "for recoveries", functions: "for functions", programs: "for programs" };
const repeats = { person: "yes", lightsout: "asks", function: "asks", program: "yes" };
const ownChecks: Partial<Record<Sender, string>> = { person: "power cycles only", lightsout: "checks first" };

const rows: Record<string, (sender: Sender) => string> = {
  "restarts take turns": (sender) => (senders[sender].takesTurns ? "yes" : sender === "lightsout" ? "own limits" : "no"),
  "fleet budget": (sender) => budgets[senders[sender].budget],
  "may spend a machine's last recovery": (sender) =>
    senders[sender].budget === "none" ? "not counted" : yesNo(senders[sender].maySpendLastRecovery),
  "skipped after another restart": (sender) =>
    senders[sender].isSkippedAfterRestart ? "yes, from the alert's start" : (ownChecks[sender] ?? "no"),
  "repeats a restart that did not help": (sender) => repeats[sender],
  "overrides your `power off`": (sender) => yesNo(overrides["your power off"][sender]),
  "overrides your finished `power on`": (sender) => yesNo(overrides["your power on"][sender]),
  "can override a guard": (sender) => yesNo(sender === "person"),
};

/** The table of who may do what. */
export const senderTable = (): string =>
  table(
    ["", ...Object.values(columns)],
    Object.entries(rows).map(([rule, cell]) => [rule, ...(Object.keys(columns) as Sender[]).map(cell)]),
  );
