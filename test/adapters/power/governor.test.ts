import { expect, onTestFinished, test } from "vitest";
import { createGovernor, withLowPriority } from "#adapters/power/governor.ts";
import { createFakeTime } from "#functions/testing/mod.ts";
import { makeRig } from "./ipmi/rig.ts";
import { createRig } from "./redfish/rig.ts";

const looks = (look: () => Promise<unknown>) => Array.from({ length: 100 }, () => withLowPriority(look));

test("Redfish: an act's requests go before a hundred waiting reads for display", async () => {
  const rig = await createRig();
  onTestFinished(() => rig.close());
  const power = rig.power();
  await power.state();
  rig.asked();
  let act: ReturnType<typeof power.off> | undefined;
  rig.bmc.intercept = () => {
    act ??= power.off(rig.permit("force-off"), "hard");
    return undefined;
  };
  await Promise.all(looks(() => power.state()));
  expect((await act)?.did).toBe("sent");
  const system = "/redfish/v1/Systems/System.Embedded.1";
  const asked = rig.asked();
  expect(asked.slice(0, 4)).toEqual([`GET ${system}`, `GET ${system}`, `POST ${system}/Actions/ComputerSystem.Reset`, `GET ${system}`]);
  expect(asked).toHaveLength(102);
});

test("IPMI: an act goes before a hundred waiting reads for display", async () => {
  const rig = await makeRig();
  onTestFinished(() => rig.close());
  const reads: string[] = [];
  const waiting = looks(async () => reads.push((await rig.power.state()).state));
  expect((await rig.power.off(rig.permit("force-off"), "hard")).did).toBe("sent");
  expect(reads.length).toBeLessThanOrEqual(1);
  await Promise.all(waiting);
});

test("an act that arrives during the pause between requests goes before the waiting read", async () => {
  const clock = createFakeTime().clock();
  onTestFinished(() => clock.kill());
  const governor = createGovernor({ machine: "m1", clock, spacingMs: 1000 });
  const served: string[] = [];
  const ask = (what: string) => governor.turn(what, async () => served.push(what));
  await ask("first");
  await Promise.all([withLowPriority(() => ask("look")), ask("act")]);
  expect(served).toEqual(["first", "act", "look"]);
});
