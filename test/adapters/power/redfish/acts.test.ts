import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { effectOf, explain, GateClosedError, pauseAfterRefusal, UnsupportedError } from "#events";
import type { Interception } from "#test/lab/redfish-bmc.ts";
import type { BmcRequest } from "#test/lab/redfish-service.ts";
import { createRig, type Rig, rejection, verdict } from "./rig.ts";

let rig: Rig;
afterEach(() => rig.close());

const isReset = ({ method, path }: BmcRequest) => method === "POST" && path.includes("ComputerSystem.Reset");
const resets = () => rig.bmc.requests.filter(isReset).map(({ body }) => (body as { ResetType?: string }).ResetType);
const onReset = (instead: Interception) => {
  rig.bmc.intercept = (request) => (isReset(request) ? instead : undefined);
};
const closed = async () => {
  throw new GateClosedError("w1", "force-off", "too late");
};

describe("one write", () => {
  beforeEach(async () => {
    rig = await createRig();
  });

  test("is sent right after identity and state are read, on the act's own connection", async () => {
    const power = rig.power();
    await power.state();
    const before = rig.bmc.connections();
    rig.asked();
    await power.off(rig.permit("force-off"), "hard");
    expect(rig.asked()).toEqual([
      "GET /redfish/v1/Systems/System.Embedded.1",
      "POST /redfish/v1/Systems/System.Embedded.1/Actions/ComputerSystem.Reset",
    ]);
    expect(rig.bmc.connections()).toBe(before + 1);
  });

  test("passes the gate only when its connection is open, even if that had to be opened first", async () => {
    rig.bmc.intercept = ({ method, path }) => (method === "GET" && path.endsWith("System.Embedded.1") ? "then-close" : undefined);
    const power = rig.power();
    await power.capabilities();
    const before = rig.bmc.connections();
    const gates: number[] = [];
    const gate = async () => {
      gates.push(rig.bmc.connections());
      await closed();
    };
    expect(await verdict(power.off(rig.permit("force-off", { gate }), "hard"))).toBe("LO_GATE_CLOSED, none");
    expect(gates).toEqual([before + 2]);
    expect(resets()).toEqual([]);
  });

  test("has an unknown effect if the answer is lost on a connection that was opened for it", async () => {
    rig.bmc.intercept = (request) => {
      if (isReset(request)) return "then-drop";
      return request.path.endsWith("System.Embedded.1") ? "then-close" : undefined;
    };
    expect(await verdict(rig.power().off(rig.permit("force-off"), "hard"))).toBe("LO_BMC_UNREACHABLE, unknown");
    expect(resets()).toEqual(["ForceOff"]);
  });

  test("has no effect if its connection cannot be opened, and the gate is not asked", async () => {
    rig.bmc.intercept = ({ path }) => {
      if (!path.endsWith("System.Embedded.1")) return undefined;
      queueMicrotask(() => {
        rig.host.faults.bmcDead = true;
      });
      return "then-close";
    };
    const gate = vi.fn(async () => undefined);
    expect(await verdict(rig.power().off(rig.permit("force-off", { gate }), "hard"))).toBe("LO_BMC_UNREACHABLE, none");
    expect(gate).not.toHaveBeenCalled();
  });

  test.each(["drop", "then-drop", "then-hang", "hang"] as const)(
    "is sent once and has an unknown effect if the BMC does this: %s",
    async (what) => {
      onReset(what);
      const power = rig.power({ timeouts: { requestMs: 1000 } });
      expect(await verdict(power.off(rig.permit("force-off"), "hard"))).toMatch(/LO_BMC_(UNREACHABLE|TIMEOUT), unknown/);
      expect(resets()).toEqual(["ForceOff"]);
      expect(rig.host.power() === "on").toBe(!what.startsWith("then"));
    },
  );

  test("stops with an unknown effect at the act's deadline", async () => {
    const stop = new AbortController();
    rig.bmc.intercept = (request) => {
      if (!isReset(request)) return undefined;
      stop.abort();
      return "then-hang";
    };
    const work = rig.power().off(rig.permit("force-off", { signal: stop.signal }), "hard");
    expect(await verdict(work)).toBe("LO_BMC_TIMEOUT, unknown");
    expect(resets()).toEqual(["ForceOff"]);
  });

  test.each([
    [500, "LO_BMC_REFUSED, unknown"],
    [502, "LO_BMC_REFUSED, unknown"],
    [503, "LO_BMC_BUSY, unknown"],
    [400, "LO_BMC_REFUSED, none"],
    [401, "LO_BMC_AUTH, none"],
    [403, "LO_BMC_REFUSED, none"],
    [404, "LO_BMC_REFUSED, none"],
    [409, "LO_BMC_REFUSED, none"],
    [429, "LO_BMC_BUSY, none"],
  ])("answered %i is %s, and is never repeated", async (status, expected) => {
    onReset({ status, headers: { "Retry-After": "1" } });
    expect(await verdict(rig.power().off(rig.permit("force-off"), "hard"))).toBe(expected);
    expect(resets()).toEqual(["ForceOff"]);
  });

  test.each([301, 302, 307, 308])("promise 10: a request that is answered with a redirect is not sent again (%i)", async (status) => {
    onReset({ status, headers: { Location: "/redfish/v1/elsewhere" } });
    const error = await rejection(rig.power().off(rig.permit("force-off"), "hard"));
    expect(error).toMatchObject({ code: "LO_BMC_REFUSED", effect: "none" });
    expect(explain(error)).toContain(`answered ${status}, a redirect to /redfish/v1/elsewhere`);
    expect(resets()).toEqual(["ForceOff"]);
    expect(rig.asked()).not.toContain("POST /redfish/v1/elsewhere");
  });

  test.each(["ActionParameterValueConflict", "ResetInProgress", "UnableToModifyDuringSystemPOST"])(
    "refused with %s is reported as busy",
    async (key) => {
      onReset({ status: 400, body: { error: { "@Message.ExtendedInfo": [{ MessageId: `Base.1.0.${key}` }] } } });
      expect(await verdict(rig.power().off(rig.permit("force-off"), "hard"))).toBe("LO_BMC_BUSY, none");
    },
  );

  test.each([
    [409, 7000],
    [429, 7000],
    [400, undefined],
    [401, undefined],
    [503, undefined],
  ])("answered %i may be repeated after %s ms", async (status, pauseMs) => {
    onReset({ status, headers: { "Retry-After": "7" } });
    expect(pauseAfterRefusal(await rejection(rig.power().off(rig.permit("force-off"), "hard")))).toBe(pauseMs);
  });

  test("is accepted if the BMC accepts it with a body that is not JSON", async () => {
    onReset({ status: 200, body: "<html>ok" });
    expect(await rig.power().off(rig.permit("force-off"), "hard")).toEqual({ did: "sent", answer: "200" });
  });

  test("promise 10: a request is sent once, on its own connection, to a BMC that breaks every reused connection", async () => {
    let last = -1;
    rig.bmc.intercept = () => {
      const again = rig.bmc.connections() === last;
      last = rig.bmc.connections();
      return again ? "drop" : undefined;
    };
    expect((await rig.power().off(rig.permit("force-off"), "hard")).did).toBe("sent");
    expect(resets()).toEqual(["ForceOff"]);
  });

  test("has no effect if the connection is refused", async () => {
    const power = rig.power();
    await power.state();
    await rig.bmc.close();
    expect(await verdict(power.off(rig.permit("force-off"), "hard"))).toBe("LO_BMC_UNREACHABLE, none");
  });

  test("is not sent if the gate is closed", async () => {
    expect(await verdict(rig.power().off(rig.permit("force-off", { gate: closed }), "hard"))).toBe("LO_GATE_CLOSED, none");
    expect(resets()).toEqual([]);
  });

  test("is not sent if the BMC reports another machine right before it", async () => {
    const power = rig.power();
    await power.state();
    rig.host.faults.reports = { uuid: "7d0e1a52-93c4-4b1f-8a6e-0c2f5d917b34" };
    const error = await rejection(power.off(rig.permit("force-off"), "hard"));
    expect(explain(error)).toContain("7d0e1a52-93c4-4b1f-8a6e-0c2f5d917b34, expected");
    expect(resets()).toEqual([]);
  });

  test("is sent if the uuid matches in the byte order of SMBIOS", async () => {
    rig.host.faults.reports = { uuid: "44434241-4645-4847-494a-4b4c4d4e4f50" };
    const power = rig.power({ expect: { uuid: "41424344-4546-4748-494A-4B4C4D4E4F50" } });
    expect((await power.off(rig.permit("force-off"), "hard")).did).toBe("sent");
  });
});

test("on a lossy network, a reset happens at most once, and never if its effect is none", async () => {
  const outcomes = { sent: 0, none: 0, unknown: 0 };
  for (let seed = 1; seed <= 60; seed += 1) {
    rig = await createRig("dell", { seed });
    const power = rig.power();
    await power.capabilities();
    rig.host.faults.loss = 0.35;
    const outcome = await power.reset(rig.permit("reset")).then(
      ({ did }) => did,
      (error: unknown) => effectOf(error),
    );
    if (outcome === "already") throw new Error("a reset is never already done");
    outcomes[outcome] += 1;
    const { reset } = rig.host.count;
    if (outcome === "sent") expect(reset, `seed ${seed}`).toBe(1);
    if (outcome === "none") expect(reset, `seed ${seed}`).toBe(0);
    expect(reset, `seed ${seed}`).toBeLessThanOrEqual(1);
    rig.host.faults.loss = 0;
    await rig.close();
  }
  expect(Math.min(...Object.values(outcomes))).toBeGreaterThan(0);
});

describe("the reset type", () => {
  test.each([
    ["dell", "On", "ForceRestart"],
    ["hpe", "On", "GracefulRestart"],
    ["supermicro", "On", "ForceRestart"],
    ["openbmc", "On", "ForceRestart"],
  ] as const)("of %s is %s for on and %s for reset", async (personality, on, reset) => {
    rig = await createRig(personality);
    const power = rig.power();
    await power.reset(rig.permit("reset"));
    await power.off(rig.permit("force-off"), "hard");
    await vi.waitFor(() => expect(rig.host.power()).toBe("off"), { timeout: 60_000 });
    await power.on(rig.permit("power-on"));
    expect(resets()).toEqual([reset, "ForceOff", on]);
  });

  const offering = async (...types: string[]) => {
    rig = await createRig("openbmc", { power: "off" });
    rig.bmc.intercept = ({ path }) =>
      path.endsWith("ResetActionInfo") ? { status: 200, body: { Parameters: [{ Name: "ResetType", AllowableValues: types }] } } : undefined;
    return rig.power();
  };

  test("is ForceOn if there is no On", async () => {
    await (await offering("ForceOn", "PushPowerButton")).on(rig.permit("power-on"));
    expect(resets()).toEqual(["ForceOn"]);
  });

  test("is never PushPowerButton, because it toggles", async () => {
    const power = await offering("PushPowerButton");
    expect(await rejection(power.on(rig.permit("power-on")))).toBeInstanceOf(UnsupportedError);
    expect([...(await power.capabilities())]).not.toContain("on");
    expect(resets()).toEqual([]);
  });

  test("is found in values that the firmware joined without a separator", async () => {
    rig = await createRig("openbmc");
    const body = { Parameters: [{ Name: "ResetType", AllowableValues: ["On", "GracefulShutdownGracefulRestart", "OnDemand"] }] };
    rig.bmc.intercept = ({ path }) => (path.endsWith("ResetActionInfo") ? { status: 200, body } : undefined);
    const can = await rig.power().capabilities();
    expect(can.has("graceful-off")).toBe(true);
    expect(can.has("off")).toBe(false);
  });

  test("is a safe one if the ActionInfo cannot be read", async () => {
    rig = await createRig("openbmc");
    rig.bmc.intercept = ({ path }) => (path.endsWith("ResetActionInfo") ? { status: 404 } : undefined);
    await rig.power().off(rig.permit("force-off"), "hard");
    expect(resets()).toEqual(["ForceOff"]);
  });
});

describe("a request that does not fit the power state", () => {
  test.each([
    ["dell", "409"],
    ["hpe", "400"],
  ] as const)("counts as done already if %s refuses it with %s and the machine is on", async (personality, status) => {
    rig = await createRig(personality, { power: "off" });
    const permit = rig.permit("power-on", { gate: async () => void rig.host.press("on", "finger") });
    const receipt = await rig.power().on(permit);
    expect(receipt.did).toBe("already");
    expect(receipt.answer).toContain(status);
    expect(rig.host.count.on).toBe(1);
  });

  test("is refused if it switches on a machine that is still shutting down", async () => {
    rig = await createRig("dell");
    rig.host.faults.slowOffMs = 600_000;
    const power = rig.power();
    await power.off(rig.permit("force-off"), "hard");
    expect(await verdict(power.on(rig.permit("power-on")))).toBe("LO_BMC_REFUSED, none");
    expect(rig.host.count.on).toBe(0);
  });

  test("is refused before anything is sent if it resets a machine that is off", async () => {
    rig = await createRig("dell", { power: "off" });
    expect(await verdict(rig.power().reset(rig.permit("reset")))).toBe("LO_BMC_REFUSED, none");
    expect(resets()).toEqual([]);
  });
});

describe("tasks", () => {
  const task = (last: Interception, polls = 1) => {
    let left = polls;
    rig.bmc.intercept = ({ path }) => (path.includes("TaskMonitors") && left-- <= 0 ? last : undefined);
  };

  test("are followed to their end", async () => {
    rig = await createRig("ami");
    expect(await rig.power().off(rig.permit("force-off"), "hard")).toEqual({ did: "sent", answer: "202; task Completed" });
    expect(rig.asked().filter((line) => line.includes("TaskMonitors"))).toHaveLength(2);
  });

  test("that failed may have had an effect", async () => {
    rig = await createRig("ami");
    task({ status: 200, body: { TaskState: "Exception" } });
    expect(await verdict(rig.power().off(rig.permit("force-off"), "hard"))).toBe("LO_BMC_REFUSED, unknown");
  });

  test("that cannot be followed still count as accepted requests", async () => {
    rig = await createRig("ami");
    task({ status: 404 });
    expect(await rig.power().off(rig.permit("force-off"), "hard")).toMatchObject({
      did: "sent",
      answer: expect.stringContaining("could not be followed"),
    });
    expect(resets()).toEqual(["ForceOff"]);
  });

  test("are followed only until the act's deadline", async () => {
    rig = await createRig("ami");
    const stop = new AbortController();
    rig.bmc.intercept = ({ path }) => {
      if (path.includes("TaskMonitors")) stop.abort();
      return path.includes("TaskMonitors") ? { status: 202, headers: { "Retry-After": "9" } } : undefined;
    };
    const permit = rig.permit("force-off", { signal: stop.signal });
    expect((await rig.power().off(permit, "hard")).did).toBe("sent");
  });
});
