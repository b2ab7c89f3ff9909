import { expect, test } from "vitest";
import { whyLapsed } from "#functions/shared/rules/drill.ts";
import { judgeIdentity, vouchedSerials } from "#functions/shared/rules/identity.ts";
import { problem } from "#test/lab/redfish-replay.ts";
import { listing, ref, sample, samples, sampleUuid, systemAt } from "#test/lab/redfish-samples.ts";
import { permitTo, replayed } from "./replayed.ts";

const otherUuid = "11111111-2222-4333-8444-555555555555";

test.each(["TAG0001", "CNBOARD0000001"])("a Dell is accepted with the serial %s", async (serial) => {
  const { bmc, power } = await replayed(samples["service-tag"], { expect: { serial } });
  const identity = await power.identity();
  expect(identity).toMatchObject({ serial: "TAG0001", otherSerials: ["CNBOARD0000001"] });
  expect(judgeIdentity({ name: "m", serial }, identity, undefined).says).toBe("allow");
  expect(vouchedSerials({ name: "m", serial }, identity)).toEqual(["TAG0001", "CNBOARD0000001"]);
  await power.off(permitTo("force-off"), "hard");
  expect(bmc.resets).toEqual(["ForceOff"]);
});

test("a uuid that differs refuses, whichever serial fits", async () => {
  const machine = { name: "m", uuid: otherUuid, serial: "TAG0001" };
  const { bmc, power } = await replayed(samples["service-tag"], { expect: machine });
  expect(judgeIdentity(machine, await power.identity(), undefined).says).toBe("refuse");
  expect(vouchedSerials(machine, await power.identity())).toEqual([]);
  await expect(power.off(permitTo("force-off"), "hard")).rejects.toMatchObject({ code: "LO_BMC_IDENTITY" });
  expect(bmc.resets).toEqual([]);
});

test("the SKU of other makers is a product number, and identifies nothing", async () => {
  const { power } = await replayed(sample({ Manufacturer: "HPE", SKU: "P00000-B21" }), { expect: { serial: "P00000-B21" } });
  expect(await power.identity()).not.toHaveProperty("otherSerials");
  await expect(power.off(permitTo("force-off"), "hard")).rejects.toMatchObject({ code: "LO_BMC_IDENTITY" });
});

test("a drill that recorded the serial of the board stays valid, and one of another board does not", async () => {
  const identity = await (await replayed(samples["service-tag"])).power.identity();
  const lapsed = (serial) =>
    whyLapsed({ name: "m", gpus: 0 }, { gpus: 0, hardware: { uuid: sampleUuid, serial, firmware: "1.0" } }, identity);
  expect(lapsed("CNBOARD0000001")).toBeUndefined();
  expect(lapsed("CNBOARD0000002")).toContain("its serial was CNBOARD0000002");
});

test("a serial that the nodes of a blade share proves nothing, but that of another blade refuses", async () => {
  const node = (serial) => replayed(samples.blade, { expect: { system: "Node1", serial } });
  const { power } = await node("BLADE0001");
  const identity = await power.identity();
  expect(identity).toEqual({ uuids: [], sharedSerials: ["BLADE0001"], configured: "system Node1" });
  expect(judgeIdentity({ name: "m", serial: "BLADE0001" }, identity, { name: "m", systemUUID: sampleUuid }).says).toBe("ask");
  expect((await power.off(permitTo("force-off"), "hard")).did).toBe("sent");
  await expect((await node("BLADE0002")).power.off(permitTo("force-off"), "hard")).rejects.toMatchObject({ code: "LO_BMC_IDENTITY" });
});

test("nodes that share a serial are told apart by their uuids", async () => {
  const nodes = { Systems: listing("Systems/1", "Systems/2"), "Systems/2": systemAt("2", { UUID: otherUuid, SerialNumber: "SAMPLE0001" }) };
  const machine = { name: "m", uuid: sampleUuid, serial: "SAMPLE0001" };
  const identity = await (await replayed(sample({}, nodes), { expect: machine })).power.identity();
  expect([identity.serial, identity.configured]).toEqual([undefined, undefined]);
  expect(judgeIdentity(machine, identity, undefined).says).toBe("allow");
});

test("of a host and its board with GPUs, the host is taken; of two hosts, none", async () => {
  expect((await (await replayed(samples["gpu-board"])).power.identity()).serial).toBe("SAMPLE0001");
  await expect((await replayed(samples.blade)).power.state()).rejects.toMatchObject({ hint: expect.stringContaining("Node0, Node1") });
});

test("network cards are read from all pages, without the link to the BMC", async () => {
  const { at, bmc, power } = await replayed(samples["rests-after-post"]);
  at("Cards")["Members@odata.nextLink"] = "/redfish/v1/More";
  bmc.resources["/redfish/v1/More"] = listing("Cards/3");
  bmc.resources["/redfish/v1/Cards/3"] = { PermanentMACAddress: "Not Available", MACAddress: "3C-EC-EF-00-00-03" };
  expect(await power.about()).toMatchObject({ macs: ["3c:ec:ef:00:00:02", "3c:ec:ef:00:00:03"], linkMacs: ["02:00:00:00:00:01"] });
});

test.each([
  ["Chassis/1", 404],
  ["Chassis/1", 500],
  ["Managers/1", 404],
  ["Managers/1", 403],
])("a machine whose %s answers %i can be identified and switched", async (path, status) => {
  const { bmc, power } = await replayed(sample());
  bmc.intercept = ({ url }) => (url.pathname.endsWith(path) ? problem(status, "GeneralError") : undefined);
  expect((await power.identity()).serial).toBe("SAMPLE0001");
  expect(await power.capabilities()).toContain("off");
  expect((await power.off(permitTo("force-off"), "hard")).did).toBe("sent");
});

test("what a failing manager hid is found later", async () => {
  const { bmc, pass, power } = await replayed(sample({ Links: { ManagedBy: [ref("Managers/1")] } }));
  bmc.intercept = ({ url }) => (url.pathname.endsWith("Managers/1") ? problem(500, "InternalError") : undefined);
  expect(await power.capabilities()).not.toContain("event-log");
  await expect(power.eventLog()).rejects.toMatchObject({ code: "LO_BMC_BUSY" });
  bmc.intercept = undefined;
  pass(6 * 60_000);
  expect(await power.capabilities()).toContain("event-log");
});

test("nodes that share a serial need not be listed next to each other", async () => {
  const nodes = { N3: "CARD1", N1: "CARD0", N2: "CARD1", N0: "CARD0" };
  const systems = Object.entries(nodes).map(([id, SerialNumber]) => [`Systems/${id}`, systemAt(id, { SerialNumber })]);
  const blade = sample({}, { Systems: listing(...systems.map(([path]) => path)), ...Object.fromEntries(systems) });
  const identity = await (await replayed(blade, { expect: { system: "N3" } })).power.identity();
  expect([identity.serial, identity.sharedSerials, identity.configured]).toEqual([undefined, ["CARD1"], "system N3"]);
});

test.each([
  ["GPUs", { uuid: sampleUuid }, "on"],
  ["GPUs", { system: "1" }, "on"],
  ["GPUs", { serial: "SAMPLE0001" }, "LO_BMC_BUSY"],
  ["1", { uuid: sampleUuid }, "LO_BMC_BUSY"],
])("while the system %s is busy, %j gives %s", async (id, expected, outcome) => {
  const { bmc, power } = await replayed(samples["gpu-board"], { expect: expected });
  bmc.intercept = ({ url }) => (url.pathname.endsWith(`Systems/${id}`) ? problem(503, "GeneralError") : undefined);
  expect(
    await power.state().then(
      ({ state }) => state,
      ({ code }) => code,
    ),
  ).toBe(outcome);
});
