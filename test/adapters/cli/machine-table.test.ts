import { expect, test } from "vitest";
import { machineTable } from "#adapters/cli/mod.ts";
import type { MachineRow } from "#adapters/operator/port.ts";
import { drivers } from "#adapters/power/drivers.ts";
import { waysOf } from "#functions/shared/rules/ways.ts";
import { machineRow } from "../http/operator.ts";

const drill = { at: "2026-01-31T10:00:00.000Z", run: "r", offMs: 21_000, bootMs: 127_000, gpus: 2 };

const row = (name: string, more: Partial<MachineRow> = {}): MachineRow => ({
  ...machineRow,
  name,
  node: `talos-${name}`,
  trust: "auto",
  trustInForce: "auto",
  objections: [],
  ...more,
});

const rack: readonly MachineRow[] = [
  row("gpu-01", { drill }),
  row("gpu-02", {
    drill: { ...drill, lapsed: "its firmware was 6.10 at its drill, but is 7.00 now: lightsout drill gpu-02" },
    trustInForce: "ask",
    objections: [{ against: ["recovery"], guard: "trust", says: "ask", reason: "shown in its own column" }],
  }),
  row("gpu-03", {
    identity: "contradicts",
    agree: ["inventory", "Node"],
    objections: [
      { against: ["recovery", "off", "on"], guard: "identity", says: "refuse", reason: "the BMC says it is 1234" },
      { against: ["recovery", "off", "on"], guard: "hold", says: "refuse", reason: "held by alice (rack a): cables" },
    ],
  }),
  row("desk-01", {
    status: { state: "unknown", states: ["unknown"], power: "unknown", node: "unknown", left: [] },
    ready: "unknown (the API does not answer)",
    bmc: "none",
    powerState: "unknown",
    power: "no BMC",
    identity: "cannot-tell",
    agree: [],
    canProveOff: false,
    trust: "observe",
    trustInForce: "observe",
    objections: [
      { against: ["recovery", "off", "on"], guard: "bmc", says: "refuse", reason: "it has no BMC" },
      { against: ["recovery", "off", "on"], guard: "hold", says: "refuse", reason: "held by alice (rack a): cables" },
    ],
  }),
];

test("shows a line for each machine, then each reason not to act on them once", () => {
  expect(machineTable(rack).join("\n")).toMatchInlineSnapshot(`
    "MACHINE  READY  BMC      POWER   IDENTITY  OFF?  DRILL       TRUST
    gpu-01   Ready  redfish  on      ✔ 3/3     ✔     2026-01-31  auto
    gpu-02   Ready  redfish  on      ✔ 3/3     ✔     lapsed      ask (set: auto)
    gpu-03   Ready  redfish  on      ✘ 2/3     ✔     never       auto
    desk-01  ?      none     no BMC  ? 0/3     ✘     never       observe

    Current restrictions:
      gpu-02: needs a new drill: its firmware was 6.10 at its drill, but is 7.00 now: lightsout drill gpu-02
      gpu-03: everything refused (identity): the BMC says it is 1234
      gpu-03, desk-01: everything refused (hold): held by alice (rack a): cables
      desk-01: everything refused (bmc): it has no BMC"
  `);
});

test("the wide table shows all details of a machine in its line", () => {
  expect(machineTable(rack.slice(0, 2), { wide: true }).slice(0, 3).join("\n")).toMatchInlineSnapshot(`
    "MACHINE  POOL  ROLE    NODE          READY  BMC                 POWER  IDENTITY  OFF?  DRILL       MEASURED                     GPUS  TRUST
    gpu-01   gpu   worker  talos-gpu-01  Ready  redfish 10.0.10.31  On     ✔ 3/3     ✔     2026-01-31  off 21s, back 2m 7s, 2 GPUs  2/2   auto
    gpu-02   gpu   worker  talos-gpu-02  Ready  redfish 10.0.10.31  On     ✔ 3/3     ✔     lapsed      off 21s, back 2m 7s, 2 GPUs  2/2   ask (set: auto)"
  `);
});

test("a contradiction that no guard reports is shown too", () => {
  const swapped = row("desk-01", { identity: "contradicts", identityDetail: "names are swapped" });
  expect(machineTable([swapped]).at(-1)).toBe("  desk-01: identity mismatch: names are swapped");
});

test("no line is wider than a terminal of 80 columns, and no word is lost", () => {
  const lines = machineTable(rack, { columns: 80 });
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  const words = (text: readonly string[]) => text.join(" ").split(/\s+/);
  expect(words(lines)).toEqual(words(machineTable(rack)));
});

test("a reason that applies to many machines names some of them", () => {
  const held = { against: ["recovery"], guard: "storm", says: "wait", reason: "suspect the network" } as const;
  const many = Array.from({ length: 40 }, (_, index) => row(`m-${index}`, { objections: [held] }));
  expect(machineTable(many).at(-1)).toBe("  m-0, m-1, m-2, m-3, m-4, m-5 and 34 more: recovery waits (storm): suspect the network");
});

test("reasons that differ only in the name of the machine are shown once", () => {
  const waits = (name: string) =>
    ({ against: ["recovery"], guard: "budget", says: "wait", reason: `Sooner: lightsout recover ${name}` }) as const;
  const names = ["m-1", "m-10", "m-2"];
  const many = names.map((name) => row(name, { objections: [waits(name)] }));
  expect(machineTable(many).slice(6)).toEqual(["  m-1, m-10, m-2: recovery waits (budget): Sooner: lightsout recover <machine>"]);
  expect(machineTable(many.slice(0, 1)).at(-1)).toBe("  m-1: recovery waits (budget): Sooner: lightsout recover m-1");
});

test("a healthy rack shows no reasons, and an empty one says where to add machines", () => {
  expect(machineTable([row("gpu-01", { drill })])).toHaveLength(2);
  expect(machineTable([])).toEqual(["The inventory is empty; add machines to lightsout.yaml"]);
});

test("says what a limited BMC or outlet can do and prove, once for all machines that are alike", () => {
  const [wol, redfish] = [drivers.wol, drivers.redfish].map(({ can, name }) => waysOf({ bmc: { kind: name, address: "", can } }, { can }));
  const machines = [row("mini-01", { ways: wol ?? [] }), row("mini-02", { ways: wol ?? [] }), row("gpu-01", { ways: redfish ?? [] })];
  expect(machineTable(machines).at(-1)).toMatch(
    /^ {2}mini-01, mini-02: Wake-on-LAN can power on; .*a lack of response cannot confirm that the machine is off/,
  );
  expect(machineTable(machines, { wide: true }).at(-1)).toMatch(/gpu-01: Redfish can .*; confirms power-on, power-off, identity$/);
});

test("a live list adds what the devices answered, once for each answer", () => {
  expect(machineTable(rack, { live: true }).join("\n")).toContain(
    "Live power readings:\n  gpu-01, gpu-02, gpu-03: On\n  desk-01: no BMC\n",
  );
});

test("the legend explains OFF? only where that column is shown", () => {
  expect(machineTable(rack, { explained: true })[5]).toBe("(OFF? is ✔ if a power-off can be confirmed, which fencing requires)");
  expect(machineTable(rack, { explained: true, columns: 50 }).join()).not.toMatch(/OFF\?/i);
});
