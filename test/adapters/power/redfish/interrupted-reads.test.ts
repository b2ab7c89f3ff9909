import { expect, onTestFinished, test } from "vitest";
import { createRig, verdict } from "./rig.ts";

async function start() {
  const rig = await createRig("supermicro");
  onTestFinished(() => rig.close());
  const power = rig.power();
  /** Reads the power, and gives up while the BMC works on the request after `answers`. */
  const readImpatiently = async (answers: number) => {
    const caller = new AbortController();
    let left = answers;
    rig.bmc.intercept = () => {
      if (left-- !== 0) return undefined;
      caller.abort();
      return "hang";
    };
    return (await power.state(caller.signal).catch(() => undefined))?.state;
  };
  return { ...rig, power, readImpatiently };
}

test("readings that their callers have cancelled do not make the next one longer", async () => {
  const { asked, power, readImpatiently } = await start();
  await power.state();
  expect([await readImpatiently(0), await readImpatiently(0)]).toEqual([undefined, undefined]);
  asked();
  await power.state();
  expect(asked()).toHaveLength(1);
});

test.each([
  [1, false],
  [2, true],
])("after %i missed readings in a row, the discovery is repeated: %s", async (missed, isRepeated) => {
  const { asked, bmc, power } = await start();
  await power.state();
  bmc.intercept = () => "drop";
  for (let count = 0; count < missed; count += 1) expect(await verdict(power.state())).toBe("LO_BMC_UNREACHABLE, none");
  bmc.intercept = undefined;
  asked();
  await power.state();
  expect(asked().length > 1).toBe(isRepeated);
});

test("callers that each wait for one answer complete the login and the discovery", async () => {
  const { readImpatiently } = await start();
  for (let count = 0; count < 8; count += 1) await readImpatiently(1);
  expect(await readImpatiently(1)).toBe("on");
});

test.each(["discovery", "login"])("a reader does not fail with the caller whose %s it waits for", async (shared) => {
  const { bmc, power, readImpatiently } = await start();
  if (shared === "login") {
    await power.state();
    bmc.expireSessions();
  }
  const both = await Promise.all([readImpatiently(3), power.state()]);
  expect(both).toMatchObject([undefined, { state: "on" }]);
});

test("the first readers share one discovery, so at 6 s a request all end within the two minutes of a read", async () => {
  const { asked, power } = await start();
  await Promise.all([power.state(), power.state(), power.identity(), power.activity(), power.bootSignals({ withLog: false })]);
  expect(asked().length).toBeLessThan(120 / 6);
});
