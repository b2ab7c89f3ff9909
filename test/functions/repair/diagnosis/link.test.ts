import { expect, test } from "vitest";
import { losesLink, withSilence } from "#functions/shared/rules/diagnosis/history.ts";
import { untouched } from "../../rig.ts";
import { startSite } from "./site.ts";

test.each([
  ["igb 0000:01:00.0 eno3: igb: eno3 NIC Link is Down", true],
  ["mlx5_core 0000:3b:00.0 ens1f0: Link down", true],
  ["ata3: SATA link down (SStatus 0 SControl 300)", false],
])("a link that flaps is listed although each outage starts a recovery; %s is quoted: %s", async (line, isQuoted) => {
  const site = await startSite({ machines: ["w-01", "w-02", "w-03"], recovers: true, patience: "3m" });
  const box = site.box("w-01");
  for (let outage = 0; outage < 4; outage += 1) {
    expect(await site.entries()).toEqual([]);
    box.system.dmesg.push(`kern:    info: [2026-01-01T00:00:00Z]: ${line}`);
    box.isolate();
    await site.pass(1.5);
    box.isolate(false);
    await site.pass(8.5);
  }
  expect(await site.runsOf("w-01")).toHaveLength(4);
  const entries = await site.entries();
  expect(entries).toMatchObject([{ id: "sick/flapping/link", hands: expect.stringContaining("cable"), commands: ["lightsout why w-01"] }]);
  expect(entries[0].why.includes(line)).toBe(isQuoted);
  expect(box.did).toEqual(untouched);
  await site.pass(35);
  expect(await site.entries()).toEqual([]);
});

test("reboots and a failed kubelet do not point to the link", () => {
  const record = { machine: "w-01", outages: [1, 2, 3, 4], silences: [1, 2, 3, 4] };
  expect(losesLink(record, 5)).toBe(true);
  expect(losesLink({ ...record, restarts: [2, 3] }, 5)).toBe(false);
  const examined = { ...record, trouble: { downSince: 4 }, os: { answering: ["talos"] } };
  expect(withSilence(examined, { now: 5, seen: { node: "silent" } }).silences).toEqual([1, 2, 3]);
});
