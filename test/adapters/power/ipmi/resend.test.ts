import { describe, expect, it, vi } from "vitest";
import { pauseAfterRefusal } from "#events";
import { mintPermit } from "#events/runs/permit.ts";
import type { Host } from "#test/lab/host.ts";
import { isInSession, type Pass } from "./relay.ts";
import { controls, failure, type Rig, rigsPerTest, settled } from "./rig.ts";

const rigWith = rigsPerTest();

/** Loses the next `count` packets to the client once the host was asked for something. */
function loseAnswers(count: number) {
  let losing = 0;
  const pass: Pass = (datagram, direction) => {
    if (direction === "to-client" && losing > 0) {
      losing -= 1;
      return [];
    }
    return [datagram];
  };
  const armOn = (host: Host) => {
    const real = host.press;
    host.press = (action, via) => {
      host.press = real;
      losing = count;
      return real(action, via);
    };
  };
  return { pass, armOn };
}
describe("what may be sent again", () => {
  it("a read, with the same session", async () => {
    let drop = false;
    const rig = await rigWith({
      pass: (datagram, direction) => {
        const lost = drop && direction === "to-client";
        if (lost) drop = false;
        return lost ? [] : [datagram];
      },
    });
    await rig.power.state();
    drop = true;
    expect((await rig.power.state()).state).toBe("on");
    expect(rig.commands().filter((command) => command === "0/1")).toHaveLength(3);
    expect(rig.commands()).not.toContain("6/3c");
    expect(rig.bmc.sessions()).toBe(1);
  });

  it.each(["on", "off"] as const)("not an %s without an answer: a BMC that hangs could execute every copy later", async (to) => {
    const { pass, armOn } = loseAnswers(1);
    const rig = await rigWith({ pass });
    if (to === "on") {
      await rig.power.off(rig.permit("force-off"), "hard");
      await settled(rig.host, "off");
    }
    const before = controls(rig);
    armOn(rig.host);
    const gate = vi.fn(async () => undefined);
    const act = to === "on" ? rig.power.on(rig.permit("power-on", gate)) : rig.power.off(rig.permit("force-off", gate), "hard");
    expect(await failure(act)).toMatchObject({ code: "LO_BMC_TIMEOUT", effect: "unknown" });
    expect(controls(rig)).toBe(before + 1);
    expect(gate).toHaveBeenCalledTimes(1);
  });

  it("not a boot override if reading it back fails: its effect is unknown", async () => {
    let answers = Number.POSITIVE_INFINITY;
    const pass: Pass = (datagram, direction) => {
      if (direction === "to-bmc") return [datagram];
      answers -= 1;
      return answers >= 0 ? [datagram] : [];
    };
    const rig = await rigWith({ pass });
    // Three gated writes, each answered; the read after them is not.
    let gates = 0;
    const permit = rig.permit("boot-once", async () => {
      gates += 1;
      if (gates === 3) answers = 1;
    });
    expect(await failure(rig.power.bootOnce(permit, "pxe"))).toMatchObject({ code: "LO_BMC_TIMEOUT", effect: "unknown" });
    expect(rig.commands().filter((command) => command === "0/8")).toHaveLength(3);
  });

  it.each([
    ["reset", (rig: Rig) => rig.power.reset(rig.permit("reset"))],
    ["graceful off", (rig: Rig) => rig.power.off(rig.permit("power-off"), "graceful")],
  ])("not a %s, and no new session is opened after it", async (_, act) => {
    const { pass, armOn } = loseAnswers(1);
    const rig = await rigWith({ pass });
    armOn(rig.host);
    expect(await failure(act(rig))).toMatchObject({ code: "LO_BMC_TIMEOUT", effect: "unknown" });
    expect(controls(rig)).toBe(1);
    expect((await rig.power.state()).raw).not.toBe("");
    expect(controls(rig)).toBe(1);
  });

  it("not a cold reset", async () => {
    const sent: number[] = [];
    const rig = await rigWith({ pass: (datagram, direction) => (direction === "to-client" && sent.length > 0 ? [] : [datagram]) });
    const permit = rig.permit("reset-controller", async () => void sent.push(1));
    expect((await failure(rig.power.resetController(permit))).effect).toBe("unknown");
    expect(sent).toHaveLength(1);
    expect(rig.commands().filter((command) => command === "6/2")).toHaveLength(1);
  });

  it("nothing after the act's time has run out", async () => {
    const { pass, armOn } = loseAnswers(99);
    const rig = await rigWith({ pass });
    armOn(rig.host);
    const time = new AbortController();
    const permit = mintPermit({ ...rig.permit("force-off"), signal: time.signal });
    rig.host.onChange(() => time.abort());
    expect((await failure(rig.power.off(permit, "hard"))).effect).toBe("unknown");
    expect(controls(rig)).toBe(1);
  });
});

describe("refusals", () => {
  const refusing = async (code: number, times: number) => {
    let left = times;
    const power = "0/2";
    const rig = await rigWith({
      bmc: {
        refuses: ({ netFn, cmd }) => {
          if (`${netFn}/${cmd}` !== power || left === 0) return undefined;
          left -= 1;
          return code;
        },
      },
    });
    return rig;
  };

  it.each([0xc0, 0xc3, 0xd2])("asks a busy BMC again (%i)", async (code) => {
    let left = 2;
    const { power } = await rigWith({ bmc: { refuses: ({ netFn }) => (netFn === 0 && left-- > 0 ? code : undefined) } });
    expect((await power.state()).state).toBe("on");
  });

  it("fails if a BMC stays busy", async () => {
    const { power } = await rigWith({ bmc: { refuses: ({ netFn }) => (netFn === 0 ? 0xc0 : undefined) } });
    expect(await failure(power.state())).toMatchObject({ code: "LO_BMC_BUSY", effect: "none" });
  });

  it.each([
    [0xc0, "LO_BMC_BUSY", "none"],
    [0xc3, "LO_BMC_BUSY", "unknown"],
    [0xcc, "LO_BMC_REFUSED", "none"],
    [0xce, "LO_BMC_REFUSED", "unknown"],
    [0xff, "LO_BMC_REFUSED", "unknown"],
  ])("sends an act once if it is refused with %i: %s, effect %s", async (completion, code, effect) => {
    const rig = await refusing(completion, 1);
    expect(await failure(rig.power.off(rig.permit("force-off"), "hard"))).toMatchObject({ code, effect });
    expect(controls(rig)).toBe(0);
  });

  it.each([
    [0xc0, 0],
    [0xd1, 0],
    [0xd5, 0],
    [0xc3, undefined],
    [0xd4, undefined],
  ])("tells the runtime whether the refusal %i is temporary and without effect", async (completion, pauseMs) => {
    const rig = await refusing(completion, 1);
    expect(pauseAfterRefusal(await failure(rig.power.off(rig.permit("force-off"), "hard")))).toBe(pauseMs);
  });
});

describe("a copy that the network delayed", () => {
  it("arrives after its session was closed, and switches nothing", async () => {
    const kept: Buffer[] = [];
    let late: Buffer[] = [];
    const rig = await rigWith({
      pass: (datagram, direction) => {
        if (direction === "to-client" || !isInSession(datagram)) return [datagram];
        kept.push(datagram);
        return [datagram, ...late.splice(0)];
      },
    });
    await rig.power.off(rig.permit("force-off"), "hard");
    await settled(rig.host, "off");
    await rig.power.on(rig.permit("power-on"));
    await settled(rig.host, "on");
    late = [...kept];
    const before = controls(rig);
    expect((await rig.power.state()).state).toBe("on");
    expect(late).toEqual([]);
    expect(controls(rig)).toBe(before);
    expect(rig.host.count).toEqual({ off: 1, on: 1, reset: 0 });
  });

  it("finds its session closed even if the confirmation of that was lost", async () => {
    let losing = 0;
    const rig = await rigWith({
      pass: (datagram, direction) => {
        if (direction === "to-client" && losing > 0) {
          losing -= 1;
          return [];
        }
        return [datagram];
      },
    });
    const off = rig.power.off(rig.permit("force-off"), "hard");
    await settled(rig.host, "off");
    losing = 1;
    await off;
    expect(rig.bmc.sessions()).toBe(0);
  });
});
