import { onTestFinished } from "vitest";
import { createAmtPower } from "#adapters/power/amt/power.ts";
import type { ActVerb } from "#events";
import { steadyClock } from "#events/testing/mod.ts";
import { simulated } from "#test/contracts/power/rig.ts";
import { createAmtBmc } from "#test/lab/amt-bmc.ts";
import type { AmtSettings } from "#test/lab/amt-classes.ts";
import { createHost } from "#test/lab/host.ts";
import { permitFor } from "../ipmi/rig.ts";

type ClientOptions = Partial<Parameters<typeof createAmtPower>[0]>;

/** A host, its AMT and a client for it. Time passes 200 times as fast, so the client's pauses and retries are the real ones. */
export async function makeRig(
  options: { power?: "on" | "off"; settings?: Partial<AmtSettings>; tls?: "plain"; client?: ClientOptions } = {},
) {
  const { power = "on", settings = {}, tls } = options;
  const clock = options.client?.clock ?? steadyClock(200);
  const host = createHost({ name: "m1", clock, power, bootMs: 5000, offMs: 1000, shutdownMs: 1000 });
  const login = { user: "admin", password: "Secret-1" };
  const bmc = await createAmtBmc({ host, clock, ...login, settings, ...(tls && { tls }) });
  const client = (over: ClientOptions = {}) =>
    createAmtPower({
      ...{ machine: host.name, address: `127.0.0.1:${bmc.port}`, ...login, expect: host.identity, clock },
      tls: tls ? { plain: true } : { pin: bmc.fingerprint() },
      ...over,
    });
  const own = client(options.client);
  const permit = (verb: ActVerb, gate?: () => Promise<void>) => permitFor(host.name, verb, gate);
  return {
    ...simulated(host, { power: own, expecting: (expect) => client({ expect }), permit, close: () => own.close().then(bmc.close) }),
    power: own,
    permit,
    bmc,
    clock,
    client,
    /** The requests so far that change something. */
    writes: () => bmc.requests.map(({ call }) => call).filter((call) => /\.(Put|Request|Change|Set)/.test(call)),
  };
}

/** A rig for one test, closed when it ends. */
export async function useRig(options?: Parameters<typeof makeRig>[0]) {
  const rig = await makeRig(options);
  onTestFinished(() => rig.close());
  return rig;
}
