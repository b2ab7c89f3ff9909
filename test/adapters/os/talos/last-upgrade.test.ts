import { expect, test } from "vitest";
import { findLastUpgrade } from "#adapters/os/talos/last-upgrade.ts";
import { plainSchematic } from "#test/lab/talos-api.ts";
import { createRig, rejection, until, verdict } from "./rig.ts";

test.each(["v1.13.9", "v1.14.0"])("on %s the log shows how an installer ended after its client disconnected", async (version) => {
  const { machine, os, permit } = await createRig({ version });
  expect(await machine.lastUpgrade()).toBeUndefined();
  const image = await machine.pullImage(`factory.talos.dev/installer/${plainSchematic}:v1.14.1`);
  os.faults.installerWaits = true;
  const connection = new AbortController();
  const lost = rejection(machine.upgrade(permit("upgrade", { signal: connection.signal }), image));
  await until(async () => expect(await machine.lastUpgrade()).toEqual({ id: expect.any(String), image }));
  const { id } = await machine.lastUpgrade();
  connection.abort();
  await lost;
  expect(await verdict(machine.upgrade(permit("upgrade"), image))).toBe("LO_TALOS_REFUSED, none");
  os.faults.installerWaits = false;
  await until(async () => expect(await machine.lastUpgrade()).toEqual({ id, image, exitCode: 0 }));

  for (const [end, exitCode] of [
    [3, 3],
    ["no-exit-code", -1],
  ]) {
    os.faults.installer = end;
    await rejection(machine.upgrade(permit("upgrade"), image));
    expect(await machine.lastUpgrade()).toEqual({ id: expect.not.stringContaining(id), image, exitCode });
  }
});

// In the form that Talos 1.13.9 logs.
const id = "2026/01/02 08:34:21.409079";
const start = `${id} [talos] starting upgrade: installer_image=r/i:v1, disk=/dev/vda`;

test("the installer's own output does not end a run", () => {
  const quoted = `${id} 2026-01-02T08:34:21.409Z INFO upgrade progress {"message": "[talos] upgrade completed successfully: exit_code=0"}`;
  expect(findLastUpgrade([start, quoted])).toEqual({ id, image: "r/i:v1" });
});

test("an installer whose client has disconnected succeeds, although its call fails", () => {
  const log = [
    start,
    "2026/01/02 08:34:31.726457 [talos] error streaming output: failed to send message: rpc error: code = Canceled",
    "2026/01/02 08:34:31.729221 [talos] upgrade completed successfully: exit_code=0",
    "2026/01/02 08:34:34.424093 machined Internal [/machine.LifecycleService/Upgrade] 13.04s stream rpc error: code = Internal",
  ];
  expect(findLastUpgrade(log)).toEqual({ id, image: "r/i:v1", exitCode: 0 });
});

test.each([3, id.length + 1])("a start that has lost its first %i characters to the log's rotation is no run", (cut) => {
  expect(findLastUpgrade([start.slice(cut)])).toBeUndefined();
});
