import { expect, test } from "vitest";
import { ImageNotFoundError } from "#adapters/os/port.ts";
import { retryPull } from "#functions/shared/steps/pull.ts";
import { createRig, until } from "./rig.ts";

const image = "ghcr.io/siderolabs/installer:v1.13.9";

test.for(["v1.12.11", "v1.13.9"])("a denied pull ends early with the registry's error, and can be retried: %s", async (version) => {
  const { machine, os } = await createRig({ version });
  os.faults.registryStatus = 403;
  const errors: string[] = [];
  const repairRegistry = (error: Error): never => {
    errors.push(error.message);
    os.faults.registryStatus = 200;
    throw error;
  };
  expect(await retryPull(() => machine.pullImage(image).catch(repairRegistry))).toContain("installer");
  expect(errors).toEqual([expect.stringMatching(/^m1: image pull: unexpected status from HEAD request to \S+: 403 Forbidden$/)]);
});

test("a slow download continues after a registry error, and ignores the errors of other images", async () => {
  const { box, clock, host, machine, os } = await createRig();
  Object.assign(os.faults, { registryStatus: 403, pullMs: 65_000 });
  const pulling = machine.pullImage(image);
  await until(() => expect(box.calls.map(({ method }) => method)).toContain("Pull"));
  await clock.sleep(1000);
  os.faults.registryStatus = 200;
  host.kernelLog.write(`[talos] retrying error: failed to pull image "${image}0": 403 Forbidden`, "user");
  expect(await pulling).toContain("@sha256:");
});

test("an image that the registry lacks is not found, unless the machine has it cached", async () => {
  const { machine, os } = await createRig();
  const name = await machine.pullImage(image);
  os.faults.registryStatus = 404;
  expect(await machine.pullImage(image)).toBe(name);
  await expect(machine.pullImage("ghcr.io/siderolabs/installer:v1.13.8")).rejects.toBeInstanceOf(ImageNotFoundError);
});
