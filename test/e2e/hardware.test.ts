import { expect, test } from "vitest";
import { machineTable } from "#adapters/cli/mod.ts";
import { startScene } from "./lab.ts";

test("faulty parts and versions reach the API, the table and the metrics", async (context) => {
  const box = { model: "Box1", bootMs: 15_000 };
  const machines = [
    { ...box, name: "rich", bmc: "dell" },
    { ...box, name: "plain", bmc: "ipmi" },
    { ...box, name: "bare", bmc: "none" },
  ];
  const prepare = (rack) => {
    rack.host("rich").faults.parts.set("PSU2", "failed");
    rack.host("rich").bios = '1.0"} 7\n\u001b[2J';
  };
  const scene = await startScene(context, { machines, watch: false, prepare });
  const rows = await scene.until("both BMCs are read", async () => {
    const { machines: all } = await scene.call("GET", "/v1/machines");
    return all.filter(({ hardware }) => hardware).length === 2 && all;
  });
  expect(rows.map(({ hardware }) => hardware?.health)).toEqual(["failed", "unknown", undefined]);

  const table = machineTable(rows, { wide: true }).join("\n");
  expect(table).toMatch(/BIOS +BMC-FIRMWARE +HEALTH .*\nrich .* failed: supply .*\nplain .* 2\.4\.1 \(03\/11\/2025\) +2\.71 +unknown /);
  expect(machineTable(rows).join("\n")).toMatch(/rich: failed supply PSU2 \(Critical\); read 20/);

  const metrics = await (await fetch(`${scene.lightsout.url}/metrics`)).text();
  const series = (name) => metrics.split("\n").flatMap((line) => (line.startsWith(`${name}{`) ? line.slice(name.length) : []));
  const of = (machine) => `machine="${machine}",pool="${rows[0].pool}"`;
  expect(series("lightsout_hardware_faults")).toEqual([`{${of("rich")},kind="supply",part="PSU2",health="failed"} 1`]);
  expect(series("lightsout_machine_hardware_ok")).toEqual(
    Object.entries({ supply: 0, fan: 1, memory: 1, drive: 1, system: 0 }).map(([kind, ok]) => `{${of("rich")},kind="${kind}"} ${ok}`),
  );
  expect(series("lightsout_machine_firmware_info")[0]).toContain('bios="1.0\\"} 7 \ufffd[2J"');
  expect(series("lightsout_machine_hardware_read_timestamp_seconds")).toHaveLength(2);
});
