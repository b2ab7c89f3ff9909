import { expect, test } from "vitest";
import { servingRequested } from "#events";
import csrApprover from "#functions/control-plane/csr-approver.ts";
import driftCheck from "#functions/drift/drift-check.ts";
import driftRepair from "#functions/drift/drift-repair.ts";
import { startRig } from "../rig.ts";

test.each([false, true])("a kubelet's certificate does not wait for a question about a taint (%s)", async (asks) => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions: [csrApprover, driftCheck, driftRepair] });
  if (asks) rig.world.configs.declare("gpu-01", { taints: { dedicated: "gpu:NoExecute" } });
  await rig.ended(await rig.say("drift-check-requested", {}, { id: "check-csr", origin: "external" }));
  await rig.clock.sleep(60_000);
  const request = rig.world.askServing("gpu-01");
  const data = { machine: "gpu-01", request: request.name, uid: request.uid };
  await rig.runtime.bus.publish(servingRequested, data, { id: "w14", source: "test" });
  await rig.clock.sleep(3_600_000);
  const now = (await rig.runsOf("gpu-01")).find((one) => one.function === "csr-approver");
  expect([now?.status, now?.reason]).toEqual(["finished", "ok"]);
});
