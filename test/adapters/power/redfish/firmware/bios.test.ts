import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { GateClosedError } from "#events";
import { verdict } from "../rig.ts";
import { firmwareRig, permit } from "./rig.ts";

const change = { ErrPrompt: "Disabled" };

test.each(["dell", "hpe", "supermicro", "lenovo", "openbmc", "ami"] as const)("%s stages only the differences, once", async (vendor) => {
  const { firmware, restart, writes } = await firmwareRig(vendor);
  const settings = { ...change, AcPwrRcvry: "Last" };
  const set = async () => (await firmware.setBios(permit("set-bios"), settings)).did;
  const changes = [{ name: "ErrPrompt", from: "Enabled", to: "Disabled" }];
  expect(await firmware.planBios(settings)).toEqual({ changes, invalid: [], othersPending: {} });
  expect(writes()).toEqual([]);
  expect([await set(), await set()]).toEqual(["sent", "already"]);
  const applyTime = ["dell", "lenovo"].includes(vendor) ? { ApplyTime: "OnReset" } : undefined;
  expect(writes().at(-1)?.body).toEqual({ Attributes: change, "@Redfish.SettingsApplyTime": applyTime });
  expect((await firmware.bios()).pending).toEqual(change);
  await restart();
  expect(await firmware.bios()).toEqual({ attributes: expect.objectContaining(settings), pending: {}, messages: [] });
  expect(await set()).toBe("already");
});

test.each(["answer", "Location"])("Dell's job is found without the %s, and runs on after the values show", async (lost) => {
  const { bmc, firmware, host, lab, pass } = await firmwareRig();
  lab.faults.noLocation = true;
  bmc.intercept = ({ method }) => (method === "PATCH" && lost === "answer" ? "then-drop" : undefined);
  const result = await firmware.setBios(permit("set-bios"), change).catch((error: unknown) => error);
  expect(result).toMatchObject(lost === "answer" ? { effect: "unknown" } : { did: "sent" });
  const state = async () => (await firmware.findTask({ kind: "settings", before: [] }))?.state;
  expect(await state()).toBe("staged");
  host.press("reset", "test");
  expect([(await firmware.bios()).attributes.ErrPrompt, await state()]).toEqual(["Disabled", "running"]);
  await pass(20);
  expect(await state()).toBe("done");
});

test("values that are pending on a Dell without a job get one", async () => {
  const { firmware, lab, restart } = await firmwareRig();
  Object.assign(lab.pending, change);
  await restart();
  expect(await firmware.setBios(permit("set-bios"), change)).toMatchObject({ did: "sent", task: { id: expect.stringMatching(/^JID_/) } });
});

test("pending changes of others are refused, also if they arrive just before the request", async () => {
  const { firmware, lab, writes } = await firmwareRig("lenovo");
  const others = { AcPwrRcvry: "Off" };
  const gate = async () => void Object.assign(lab.pending, others);
  await expect(firmware.setBios(permit("set-bios", { gate }), change)).rejects.toThrow("other BIOS changes are pending: AcPwrRcvry");
  await expect(firmware.setBios(permit("set-bios"), change)).rejects.toThrow("other BIOS changes are pending: AcPwrRcvry");
  expect([(await firmware.planBios(change)).othersPending, lab.pending, writes().length]).toEqual([others, others, 1]);
});

test("nothing is sent with an invalid setting, another verb's permit, a closed gate or no registry", async () => {
  const { bmc, firmware, writes } = await firmwareRig();
  const gate = () => Promise.reject(new GateClosedError("m", "set-bios", "frozen"));
  await expect(firmware.setBios(permit("set-bios"), { ...change, SysMemType: "x" })).rejects.toThrow("SysMemType is read-only");
  await expect(firmware.setBios(permit("flash"), change)).rejects.toMatchObject({ code: "LO_PERMIT" });
  expect(await verdict(firmware.setBios(permit("set-bios", { gate }), change))).toBe("LO_GATE_CLOSED, none");
  bmc.intercept = ({ path }) => (path.endsWith("BiosRegistry") ? { status: 404 } : undefined);
  await expect(firmware.setBios(permit("set-bios"), change)).rejects.toThrow("serves no attribute registry");
  expect(writes()).toEqual([]);
});

test("a change that is accepted but not staged fails", async () => {
  const { bmc, firmware } = await firmwareRig("hpe");
  bmc.intercept = ({ method }) => (method === "PATCH" ? { status: 200 } : undefined);
  await expect(firmware.setBios(permit("set-bios"), change)).rejects.toThrow("answered 200, but did not stage ErrPrompt");
});

test("a value that the firmware takes back shows with its message", async () => {
  const { firmware, lab, restart } = await firmwareRig("hpe");
  lab.faults.reverts = ["ErrPrompt"];
  await firmware.setBios(permit("set-bios"), change);
  await restart();
  expect(await firmware.bios()).toMatchObject({ attributes: { ErrPrompt: "Enabled" }, messages: [expect.stringContaining("ErrPrompt")] });
});

test("passwords are never shown", async () => {
  const { firmware, lab } = await firmwareRig();
  Object.assign(lab.attributes, { SHA256SetupPassword: "hidden", IscsiChapSecret: "hidden", PasswordStatus: "Unlocked" });
  lab.pending.Password_0250 = "hidden";
  const state = await firmware.bios();
  expect(JSON.stringify(state)).not.toContain("hidden");
  expect(state.attributes.PasswordStatus).toBe("Unlocked");
});

test("a compressed registry with 3,000 attributes and 3 MB is read whole", async () => {
  const { bmc, firmware } = await firmwareRig("hpe");
  const others = Array.from({ length: 3000 }, (_, index) => ({ AttributeName: `Other${index}`, HelpText: "x".repeat(1000) }));
  const body = gzipSync(JSON.stringify({ RegistryEntries: { Attributes: [...others, { AttributeName: "AssetTag", Type: "String" }] } }));
  bmc.intercept = ({ path }) =>
    path.includes("BiosRegistry") ? { status: 200, headers: { "Content-Encoding": "gzip" }, body } : undefined;
  expect((await firmware.planBios({ AssetTag: "rack 4" })).changes).toHaveLength(1);
});
