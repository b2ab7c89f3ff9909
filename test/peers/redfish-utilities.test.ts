// @module-tag peer

import { execFile } from "node:child_process";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { checkImage } from "#adapters/power/firmware/image.ts";
import { firmwareRig, image } from "#test/adapters/power/redfish/firmware/rig.ts";
import { namedPeer, peer } from "./peer.ts";

const rfUpdate = namedPeer("RF_UPDATE") ?? peer("rf_update.py", "PyPI: pip install redfish_utilities==3.5.2, and name it in RF_UPDATE");

async function run(program: string, port: number, ...args: string[]): Promise<string> {
  const login = ["-u", "root", "-p", "secret", "-r", `https://127.0.0.1:${port}`];
  return (await promisify(execFile)(join(dirname(rfUpdate ?? ""), program), [...login, ...args], { env: {}, cwd: tmpdir() })).stdout;
}

describe.skipIf(!rfUpdate)("DMTF's redfish_utilities drive our BMC", () => {
  test.each([
    ["dell", "push", "OnReset", "staged"],
    ["lenovo", "push", "Immediate", "done"],
    ["lenovo", "pull", "Immediate", "done"],
  ] as const)("%s takes a BIOS image by %s, and our client finds the task", async (vendor, method, applyTime, state) => {
    const { bmc, downloads, firmware, host, lab, pass, restart } = await firmwareRig(vendor);
    const bios = await image("bios");
    const source = method === "push" ? bios.file : (await downloads.offer("m", await checkImage(bios))).url;
    // The flash goes on only while the program follows its task.
    bmc.intercept = ({ path }) => void (path.includes("/TaskService/") && pass(40));
    await run("rf_update.py", bmc.port, "--image", source, "--applytime", applyTime, "--timeout", "30");
    bmc.intercept = undefined;
    expect(lab.uploads).toMatchObject([{ name: "image.bin", bytes: 300_000 }]);
    expect(await firmware.findTask({ kind: "update", before: [] })).toMatchObject({ state });
    await restart();
    expect(host.bios).toBe("9.9");
  });

  test.each([
    ["lenovo", "Disabled"],
    // The program sends no apply time, so a Dell makes no job.
    ["dell", "Enabled"],
  ] as const)("%s stages a BIOS setting, which is %s after a restart", async (vendor, value) => {
    const { bmc, firmware, lab, restart } = await firmwareRig(vendor);
    await run("rf_bios_settings.py", bmc.port, "--attribute", "ErrPrompt", "Disabled");
    expect((await firmware.planBios({})).othersPending).toEqual({ ErrPrompt: "Disabled" });
    await restart();
    expect(lab.attributes.ErrPrompt).toBe(value);
  });
});
