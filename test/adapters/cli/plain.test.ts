import { expect, onTestFinished, test, vi } from "vitest";
import { layOut, table, wrapped } from "#adapters/cli/layout.ts";
import { createCli, printable } from "#adapters/cli/mod.ts";
import { valueLines, valueText } from "#adapters/cli/values.ts";
import { loadFunctions } from "#config/wire/functions.ts";
import { lost, startRig } from "#test/functions/rig.ts";
import { inNoTime, operatorOf } from "#test/functions/scaling/operator.ts";
import { createRig } from "./rig.ts";

const machines = [
  ...["cp-01", "cp-02", "cp-03"].map((name) => ({ name, pool: "control", role: "control-plane" as const })),
  ...["gpu-01", "gpu-02", "gpu-03"].map((name) => ({ name, pool: "gpu", gpus: 2 })),
  ...["worker-01", "worker-02"].map((name) => ({ name, pool: "worker" })),
];

/** A terminal of 80 columns over a site with every built-in function. */
async function start() {
  const site = await startRig({ machines, etcd: true, functions: await loadFunctions(undefined) });
  const { run } = await inNoTime(site, createRig({ real: operatorOf(site), hooks: { columns: 80, clock: site.clock } }));
  const cli = async (line: string) => {
    const { err, out } = await inNoTime(site, run(...line.split(" ")));
    return out + err;
  };
  const done = async (type: string, data: object) => {
    const id = await site.say(type, data);
    await site.ended(id);
    return id;
  };
  return { site, cli, done };
}

const unwrapped = (text: string) => text.replace(/\s+/g, " ");
const internals =
  /\{"|[{}]$|\["|":|inside Lightsout|\bnull\b|undefined|\[object|NaN|\b0ms|\b\d{13}\b|[0-9a-f]{64}|\dT\d\d:\d\d|\bobjects\b/;

test("every command that reads fits 80 columns and shows no internals", async () => {
  const { cli, done, site } = await start();
  const recovery = await lost(site);
  await site.ended(recovery);
  const cycle = await done("power-cycle", { machine: "gpu-01", reason: "new firmware" });
  const upgrade = await done("upgrade-requested", { machine: "worker-01", version: "v1.14.0" });
  const drift = await done("drift-check-requested", {});
  await site.say("hold-requested", { scope: "machine", name: "worker-02", reason: "fans", until: "2026-01-03T07:19:20.865Z" });
  const refused = await done("power-cycle", { machine: "worker-02" });
  const asking = [
    await site.say("rollout-requested", { pool: "gpu", version: "v1.14.0" }),
    await site.say("drill-requested", { machine: "gpu-03" }),
    await site.say("rebuild-requested", { machine: "worker-01" }),
    await site.say("kubernetes-upgrade-requested", { version: "v1.36.4" }),
  ];
  await site.clock.sleep(60_000);

  const lines = [
    ...[
      "status",
      "machines",
      "machines --wide",
      "machines --live",
      "runs",
      "questions",
      "attention",
      "audit",
      "capacity",
      "gpus",
      "gpus --wide",
    ],
    ...["shadow", "dead", "recover", "log gpu-01", "trust gpu-01", "config check", "history", "hold gpu-01 --reason x --for monday"],
    ...["gpu-01", "gpu-02", "gpu-02 --all", "gpu-03", "worker-01", "worker-02"].map((about) => `why ${about}`),
    ...[recovery, cycle, upgrade, `${upgrade} --all`, drift, refused, ...asking].map((run) => `show ${run}`),
    ...["power cycle gpu-01", "power cycle gpu-01 --guards", "power cycle worker-02", "drill gpu-01", "rebuild gpu-01", "drift"].map(
      (order) => `${order} --plan`,
    ),
    ...["upgrade gpu-01 --to v1.14.0", "upgrade --pool gpu --to v1.14.0", "kubernetes-upgrade --to v1.36.4"].map(
      (order) => `${order} --plan`,
    ),
    ...asking.map((run) => `approve ${run} --refuse`),
  ];
  for (const line of lines) {
    const said = await cli(line);
    expect
      .soft(
        said.split("\n").filter((one) => one.length > 80 || internals.test(one)),
        line,
      )
      .toEqual([]);
  }
});

test("the help of every command fits 80 columns", async () => {
  const { run } = await createRig();
  const commands = await createCli({ env: {} } as never).commands();
  for (const words of [[], ["help", "--all"], ...commands.map(({ usage }) => usage.split(" ").filter((word) => /^\w/.test(word)))]) {
    const { out } = await run(...words, "--help");
    expect
      .soft(
        out.split("\n").filter(({ length }) => length > 80),
        words.join(" "),
      )
      .toEqual([]);
  }
});

test("why, runs and show tell the cause before the steps, and why tells it once", async () => {
  const { cli, done } = await start();
  const run = await done("power-cycle", { machine: "gpu-01", reason: "new firmware" });
  const why = await cli("why gpu-01");
  expect(why.split("\n")[0]).toBe("gpu-01 was power-cycled (requested by alice: new firmware)");
  expect(why.match(/guard|power-cycled|new firmware/g)).toEqual(["power-cycled", "new firmware"]);
  expect(await cli("why gpu-01 --all")).toContain("freeze allows: not frozen");
  expect(await cli("runs")).toContain("requested by alice: new firmware");
  expect(await cli(`show ${run}`)).toMatch(/^gpu-01 was power-cycled\n {2}cause {2}requested by alice: new firmware\n/);
});

test("an order says that it waits for an approval, that it is refused, or that there is nothing to do", async () => {
  const { cli, site } = await start();
  const drill = await cli("drill gpu-01");
  expect(drill).toContain("The run is waiting for approval.");
  expect(drill).toMatch(/lightsout approve [0-9a-f]{24}\n/);
  expect(await cli("upgrade --pool gpu --plan")).toBe("rollout would do nothing: All 3 already run v1.13.9");
  await site.say("hold-requested", { scope: "machine", name: "gpu-02", reason: "fans" });
  expect(await cli("power cycle gpu-02 --plan")).toMatch(/^It would stop: hold refuses: [^\n]*fans\npower-cycle would:/);
});

test("a plan that stops before its first step announces no steps", async () => {
  const { cli } = await start();
  expect(unwrapped(await cli("wake gpu-01 --cancel --plan"))).toMatch(/^It would stop: gpu-01 has no timed wake.* lists them$/);
});

test("a remark in brackets is no part of the command before it", () => {
  expect(wrapped("When that is mended: lightsout check worker-01 (lightsout show a7994d31451d)", 50)).toEqual([
    "When that is mended: lightsout check worker-01",
    "  (lightsout show a7994d31451d)",
  ]);
});

test("machines and drift say which machine runs another version than the declared one", async () => {
  const { cli, done } = await start();
  await done("upgrade-requested", { machine: "worker-01", version: "v1.14.0" });
  const list = await cli("machines");
  expect(list).toMatch(/^worker-01 .* v1\.14\.0! +v1\.36\.3 /m);
  expect(list).toContain("! worker-01: runs Talos v1.14.0, but v1.13.9 is declared");
  expect(unwrapped(await cli("drift --wait"))).toContain("finished ok: worker-01 runs Talos v1.14.0 (declared: v1.13.9); cp-01");
});

test.each([
  ["history", "runs or audit"],
  ["versions", "machines"],
  ["machnes", "machines"],
])("%s suggests %s", async (word, meant) => {
  expect((await (await createRig()).run(word)).err).toContain(`(Did you mean ${meant}?)`);
});

const shown = (lines: Parameters<typeof layOut>[0], columns = 40) =>
  layOut(lines, { columns, now: Date.parse("2026-01-01T12:00:00Z") }).map((line) => printable(line, { coloured: false }));

test("prose breaks between words, and a command stays whole", () => {
  expect(shown(['To leave it alone: lightsout hold gpu-01 --reason "out of service". Then look.'])).toEqual([
    "To leave it alone:",
    '  lightsout hold gpu-01 --reason "out of service".',
    "  Then look.",
  ]);
});

test("times in texts are local, but not those in names, commands and examples", () => {
  vi.stubEnv("TZ", "Asia/Tokyo");
  onTestFinished(() => void vi.stubEnv("TZ", "UTC"));
  const at = "2026-01-01T07:19:20.865Z";
  expect(shown([`held (until ${at}): fans`, "until 2026-01-01T20:00:00Z."])).toEqual([
    "held (until 16:19:20): fans",
    "until 2026-01-02 05:00:00.",
  ]);
  const others = [`lab-${at}.db`, `hold-until=${at}`, `lightsout audit --since ${at}`, `such as ${at}`];
  expect(shown(others, 80)).toEqual(others);
});

test("a narrow table drops its spare columns, and moves beneath a row what still does not fit", () => {
  const lines = table(["NAME", "SPARE", "WHY", "STATE"], [["gpu-01", "x", "its fans have stopped, says the BMC", "off"]], {
    spare: ["SPARE"],
  });
  expect(shown(lines, 80)[0]).toMatch(/^NAME +SPARE +WHY +STATE$/);
  expect(shown(lines)).toEqual(["NAME    STATE", "gpu-01  off", "  why: its fans have stopped, says the", "    BMC"]);
});

test("any recorded value is shown in words", () => {
  const disk = { sizeBytes: 2e12, tookMs: 90_000, isNew: true, spare: null, seenAt: Date.parse("2026-01-01T01:00:00Z") };
  expect(shown([valueText(disk)], 80)).toEqual(["size bytes: 2 TB; took: 1m 30s; is new: yes; seen at: 01:00:00"]);
  const order = ["a", "b"].map((machine) => ({ machine, image: "f".repeat(64), profile: "the same long profile" }));
  expect(shown(valueLines({ order, left: {} }, 0))).toEqual([
    "order",
    "  MACHINE  IMAGE",
    "  a        ffffffff…",
    "  b        ffffffff…",
    "  profile of all: the same long profile",
  ]);
});

test.for([80, 200, Number.POSITIVE_INFINITY])("a long key or reason changes no other row of a table on %d columns", (columns) => {
  const long = "k".repeat(100_000);
  const short = ["gpu-01", "fans", "ok", "done"];
  const print = (rows: string[][]) => layOut(table(["KEY", "REASON", "STATE", "NOTE"], rows), { columns, now: undefined });
  const lines = print([short, [long, long, "off", "done"]]);
  expect(lines.slice(0, 2)).toEqual(print([short]));
  if (Number.isFinite(columns)) expect(lines[2]).toBe("kkkkk…  kkkkk…  off    done");
  else expect(lines[2]).toBe(`${long}  ${long}  off    done`);
  if (Number.isFinite(columns)) expect(lines.join("").length).toBeLessThan(30 * columns);
});
