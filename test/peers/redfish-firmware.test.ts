// @module-tag peer

import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { UnsupportedError } from "#events";
import { firmwareOf, image, permit, startDownloads } from "#test/adapters/power/redfish/firmware/rig.ts";
import { replayed } from "#test/adapters/power/redfish/replayed.ts";
import { readRecording } from "#test/lab/redfish-replay.ts";

// BIOS_RECORDINGS names a folder whose files add the BIOS and its registry to the recordings of the same name.

const filesOf = (name: string): string[] =>
  [process.env.REDFISH_RECORDINGS, process.env.BIOS_RECORDINGS]
    .flatMap((folder) => (folder ? [join(folder, `${name}.json.gz`)] : []))
    .filter((file) => existsSync(file));

async function replay(name: string) {
  const downloads = await startDownloads();
  const resources = Object.assign({}, ...filesOf(name).map((file) => readRecording(file).resources));
  const { bmc, power } = await replayed(
    { resources },
    { downloads: () => downloads, expect: name === "cray-ex425" ? { system: "Node0" } : {} },
  );
  return { bmc, firmware: firmwareOf(power) };
}

const ilos = ["alletra-ilo7", "dl325-ilo5", "dl360-ilo5", "dl360-ilo7", "dl380a-ilo6", "dl385-ilo5", "xl675d-ilo5"];
const refused = ["cray-ex235a", "cray-ex425", "gigabyte-h262-ami", "intel-s2600bp", "nvidia-bluefield3", "supermicro-x10"];

test.for([
  ["dell-r750-idrac9", "push", "push"],
  ["lenovo-sr670v2-xcc", "push", "push"],
  ["supermicro-sys821ge", "push", "push"],
  ["nvidia-dgx-h100", "push", "push"],
  ["nvidia-gb200", "refused", "push"],
  ["supermicro-gb300", "refused", "push"],
  ...ilos.map((name) => [`hpe-${name}`, "pull", "pull"] as const),
  ...refused.map((name) => [name, "refused", "refused"] as const),
] as const)("%s: BIOS updates: %s; BMC updates: %s", async ([name, ...methods], { skip }) => {
  skip(filesOf(name).length === 0);
  const { bmc, firmware } = await replay(name);
  const { model = "" } = await firmware.running();
  const methodOf = async (component: "bios" | "bmc"): Promise<unknown> =>
    firmware.planUpdate(await image(component, { model })).then(
      ({ method }) => method,
      (error: unknown) => (error instanceof UnsupportedError ? "refused" : error),
    );
  expect([await methodOf("bios"), await methodOf("bmc")]).toEqual(methods);
  expect((await firmware.tasks()).filter(({ state }) => state === "running")).toEqual([]);
  expect(bmc.requests.filter((request) => !/^GET |Sessions/.test(request))).toEqual([]);
});

test.for([
  ["dell-r750-idrac9", "SriovGlobalEnable", "/Bios/Settings", "OnReset"],
  ["hpe-dl385-ilo5", "Sriov", "/bios/settings/", undefined],
  ["lenovo-sr670v2-xcc", "DevicesandIOPorts_SRIOV", "/Bios/Pending", "OnReset"],
  ["supermicro-sys821ge", "SR_IOVSupport_0047", "/Bios/SD", undefined],
  ["nvidia-dgx-h100", "SRIOVEnable", "/Bios/SD", undefined],
  ["nvidia-gb200", "EmbeddedUefiShell", "/Bios/Settings", undefined],
] as const)("%s: %s is validated, and staged in %s", async ([name, attribute, path, applyTime], { skip }) => {
  skip(filesOf(name).length < 2);
  const { bmc, firmware } = await replay(name);
  const { attributes, ...rest } = await firmware.bios();
  expect(rest).toEqual({ pending: {}, messages: [] });
  const { invalid } = await firmware.planBios({ ...attributes, [attribute]: "Maybe", NoSuchSetting: 1 });
  expect(invalid.map((one) => one.name)).toEqual([attribute, "NoSuchSetting"]);

  const sent: unknown[] = [];
  bmc.intercept = ({ body, method, url }) => {
    if (method !== "PATCH") return undefined;
    sent.push(url.pathname, JSON.parse(body));
    bmc.resources[url.pathname.replace(/\/$/, "")] = JSON.parse(body);
    return { status: 204 };
  };
  const change = { [attribute]: String(attributes[attribute]).replace(/^(En|Dis)/, (start) => (start === "En" ? "Dis" : "En")) };
  await firmware.setBios(permit("set-bios"), { ...attributes, ...change });
  expect(sent).toEqual([
    expect.stringContaining(path),
    { Attributes: change, "@Redfish.SettingsApplyTime": applyTime && { ApplyTime: applyTime } },
  ]);
});
