import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { createBridge } from "#config/isolation/bridge.ts";
import { childSpecials } from "#config/isolation/child/specials.ts";
import { builtinEventNamed, serverSpecials } from "#config/isolation/specials.ts";
import { admit, DeviceError, GateClosedError, jsonText, nodeLost, RefusedError, RunLostError } from "#events";
import { maxEventDepth } from "#events/bus/event-limits.ts";
import { isAdmitted, mintPermit } from "#events/runs/permit.ts";

/** Both ends in one process. Returns the child's stand-in of what the server has, and the server's of `childHas`. */
async function connect(serverHas, childHas = {}) {
  const copy = (message) => JSON.parse(jsonText(message));
  const server = createBridge({
    send: (message) => void setImmediate((sent) => child.receive(sent), copy(message)),
    specials: serverSpecials(({ builtin }) => builtinEventNamed(builtin)),
  });
  const child = createBridge({
    send: (message) => void server.receive(copy(message)),
    sendAndWait: (call) => copy(server.receive(copy(call))),
    specials: childSpecials,
  });
  let inChild: unknown;
  child.offer({
    ...childHas,
    take(value) {
      inChild = value;
    },
  });
  const inServer = await server.offered;
  await inServer.take(serverHas);
  return { inChild, inServer, server, child };
}

test.each([
  ["nothing", { a: undefined, b: null, c: [undefined] }],
  ["numbers that JSON lacks", [Number.NaN, Number.POSITIVE_INFINITY, 10n ** 30n]],
  ["keys of the bridge", { $: "function", id: 2, nested: { $: "undefined" } }],
  ["the key __proto__", JSON.parse('{"__proto__":{"a":1},"b":{"$":1,"__proto__":2}}')],
  ["collections", new Map([["a", new Set([new Date(5), "line\nbreak \ud800"])]])],
  ["bytes", [Buffer.from([0, 10, 255]), new Uint8Array([1, 2, 3]).subarray(1)]],
])("%s cross both ways unchanged", async (_, value) => {
  let arrived: unknown;
  const { inChild } = await connect({ echo: (given) => (arrived = given) });
  expect(inChild.echo(value)).toStrictEqual(value);
  expect(arrived).toStrictEqual(value);
});

test("the deepest event crosses", async () => {
  const text = `${'{"a":'.repeat(maxEventDepth)}1${"}".repeat(maxEventDepth)}`;
  const { inChild } = await connect({ echo: (given) => given });
  expect(jsonText(inChild.echo(JSON.parse(text)))).toBe(text);
});

test("the child calls synchronously, with `this`, live getters and thrown errors", async () => {
  const port = {
    count: 0,
    add(more) {
      if (more < 0) throw new RefusedError("negative", { hint: "Add more" });
      this.count += more;
    },
    get total() {
      return this.count;
    },
  };
  const { inChild } = await connect(port);
  const { add } = inChild;
  add(2);
  expect(inChild.total).toBe(2);
  expect(() => add(-1)).toThrow(expect.objectContaining({ constructor: RefusedError, code: "LO_REFUSED", hint: "Add more" }));
});

test("errors keep their class and members, and are themselves again when they return", async () => {
  class Own extends TypeError {
    self = this;
  }
  const own = new Own("mine", { cause: new DOMException("late", "TimeoutError") });
  const device = new DeviceError("LO_BMC_BUSY", { target: "m", operation: "on", effect: "none" }, "busy");
  const seen = [];
  const { inChild } = await connect({
    fail: async () => Promise.reject(device),
    retry: (work) => work().catch((error) => seen.push(error) && Promise.reject(error)),
  });
  await expect(inChild.retry(() => Promise.reject(own))).rejects.toBe(own);
  await expect(inChild.retry(() => inChild.fail())).rejects.toMatchObject({ constructor: DeviceError, effect: "none" });
  expect(seen[0]).toMatchObject({ constructor: TypeError, message: "mine", cause: { constructor: DOMException, name: "TimeoutError" } });
  expect(seen[1]).toBe(device);
});

test("a result that is no JSON returns as itself, and the server sees what a journal would keep", async () => {
  const stored = [];
  const { inChild } = await connect({ step: async (work) => work().then((result) => stored.push(JSON.stringify(result)) && result) });
  const result = { response: new Response("text"), url: new URL("https://example.com/a") };
  const returned = await inChild.step(() => result);
  expect(returned.response).toBe(result.response);
  expect(returned.url).toBe(result.url);
  expect(stored).toEqual([JSON.stringify(result)]);
});

test("an instance of a class keeps its methods, getters and private state", async () => {
  class Act {
    #state = "off";
    machine = "m";
    get undo() {
      return `power on ${this.machine}`;
    }
    perform() {
      return this.#state;
    }
  }
  const { inChild } = await connect({ act: async (act) => [act.machine, act.undo, await act.perform(), String(act.perform)] });
  expect(await inChild.act(new Act())).toEqual(["m", "power on m", "off", expect.stringContaining("this.#state")]);
});

test("signals abort on the other side with their reason, and the server's own signal returns as itself", async () => {
  const [mine, theirs] = [new AbortController(), new AbortController()];
  const got = [];
  const { inChild } = await connect({ signal: theirs.signal, take: (signal) => void got.push(signal) });
  inChild.take(inChild.signal);
  inChild.take(mine.signal);
  expect(got[0]).toBe(theirs.signal);
  mine.abort("mine");
  theirs.abort("theirs");
  await nextTurn();
  expect([got[1].reason, inChild.signal.reason]).toEqual(["mine", "theirs"]);
});

test("streams flow both ways, and end when their reader leaves", async () => {
  let hasEnded = false;
  async function* numbers() {
    try {
      for (let number = 0; ; number += 1) yield number;
    } finally {
      hasEnded = true;
    }
  }
  const { inChild } = await connect({ numbers, collect: (stream) => Array.fromAsync(stream) });
  async function* firstThree() {
    for await (const number of inChild.numbers()) {
      if (number === 3) return;
      yield number;
    }
  }
  expect(await inChild.collect(firstThree())).toEqual([0, 1, 2]);
  expect(hasEnded).toBe(true);
});

test("built-in events keep their identity", async () => {
  const { inChild } = await connect({ event: nodeLost, is: (event) => event === nodeLost });
  expect(inChild.event).toBe(nodeLost);
  expect(inChild.is(nodeLost)).toBe(true);
});

const permitWith = (gate) =>
  mintPermit({ run: "r", step: "s", attempt: 1, machine: "m", verb: "reset", signal: AbortSignal.any([]), gate });

test.each([
  ["the child", "a port"],
  ["a port", "the child"],
])("a permit that %s has admitted is used up for %s", async (...order) => {
  const permit = permitWith(async () => undefined);
  const { inChild } = await connect({ permit, reset: (given) => admit(given, "m", "reset") });
  const use = { "the child": () => admit(inChild.permit, "m", "reset"), "a port": () => inChild.reset(inChild.permit) };
  expect(() => inChild.reset({ ...inChild.permit })).toThrow("no permit");
  use[order[0]]();
  expect(isAdmitted(permit)).toBe(true);
  expect(use[order[1]]).toThrow("already used");
});

test("a gate whose answer is old is asked again, and one past its deadline lets nothing be sent", async ({ onTestFinished }) => {
  const realNow = Date.now;
  let aheadMs = 0;
  Date.now = () => realNow() + aheadMs;
  onTestFinished(() => {
    Date.now = realNow;
  });
  const gateTaking = (delays) =>
    permitWith(async () => {
      aheadMs += delays.shift() ?? 0;
    });
  const delays = [1500, 0];
  const { inChild } = await connect({ stale: gateTaking(delays), late: gateTaking([6000]) });
  await inChild.stale.gate();
  expect(delays).toEqual([]);
  await expect(inChild.late.gate()).rejects.toThrow(GateClosedError);
});

test("when the child is gone, open and later calls reject, and its signals abort", async () => {
  let signal: AbortSignal | undefined;
  const take = (given) => {
    signal = given;
  };
  const { inChild, inServer, server } = await connect({ take }, { hang: () => new Promise(() => {}) });
  inChild.take(new AbortController().signal);
  const open = inServer.hang();
  const gone = new RunLostError("r");
  server.close(gone);
  await expect(open).rejects.toBe(gone);
  await expect(inServer.hang()).rejects.toBe(gone);
  expect(signal?.reason).toBe(gone);
});

test("what neither side uses any more is released", async () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc");
  const { child, inChild, server } = await connect({
    of: () => ({ state: async () => "on", hang: () => new Promise(() => {}) }),
    step: (work) => work(new AbortController().signal),
  });
  for (let count = 0; count < 200; count += 1) {
    await inChild.step(() => inChild.of().state(new AbortController().signal));
    void inChild.of().hang();
  }
  expect(server.size() + child.size()).toBeGreaterThan(200);
  const left = async () => {
    collect();
    await nextTurn();
    return server.size() + child.size();
  };
  await expect.poll(left, { timeout: 60_000 }).toBeLessThan(20);
  expect(await inChild.of().state()).toBe("on");
});

test("a call is answered if its result or its error contains itself", async () => {
  const circular = {};
  circular.self = circular;
  const looped = new Error("outer");
  looped.cause = new Error("inner", { cause: looped });
  const twice = { a: 1 };
  const { inServer } = await connect(
    {},
    {
      returns: () => circular,
      repeats: () => [twice, twice],
      throwsData: () => Promise.reject(circular),
      throwsLoop: () => Promise.reject(looped),
      throwsCause: () => Promise.reject(new Error("refused", { cause: circular })),
    },
  );
  await expect(inServer.returns()).rejects.toThrow("a value contains itself");
  await expect(inServer.throwsData()).rejects.toThrow("a value contains itself");
  await expect(inServer.throwsLoop()).rejects.toMatchObject({ message: "outer", cause: { message: "inner" } });
  await expect(inServer.throwsCause()).rejects.toThrow("refused");
  expect(await inServer.repeats()).toEqual([twice, twice]);
});
