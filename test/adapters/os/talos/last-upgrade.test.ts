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

const log = ["a", "b", "c", "d", "[talos] starting upgrade: installer_image=r/i:v1, disk=/dev/sda"];

test("the installer's own output does not end a run", () => {
  const quoted = '2026-01-01T00:00:00.000Z INFO upgrade progress {"message": "[talos] upgrade completed successfully: exit_code=0"}';
  expect(findLastUpgrade([...log, quoted])).toEqual({ id: expect.any(String), image: "r/i:v1" });
});

test("a run keeps its id until it drops out of the log", () => {
  expect(findLastUpgrade(log.slice(1))).toEqual(findLastUpgrade(log));
  expect(findLastUpgrade(log.slice(2))).toBeUndefined();
});
