import { expect, test } from "vitest";
import { operatorOf } from "../scaling/operator.ts";
import { startConfigSite } from "../upgrade/config-site.ts";

test.each([{ machines: ["w-01"] }, {}])("the approval request of a rollout has only the machines that were named: %o", async (data) => {
  const site = await startConfigSite();
  site.declare(["machine.sysctls.vm.swappiness: 1"]);
  await site.plan(data);
  expect((await operatorOf(site.rig).questions()).map(({ machines }) => machines)).toEqual([data.machines]);
});
