import { existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { explain, GateClosedError, systemClock } from "#events";
import {
  mainsPermit,
  openOutlet,
  openOutlets,
  outletContract,
  outletSecret,
  secretReference,
  showsSecret,
} from "#test/contracts/outlet.ts";
import { codeOf, failure } from "#test/contracts/power/rig.ts";
import { eventually } from "#test/eventually.ts";
import { type Script, whileOn, writeProgram, writeScript } from "./scripts.ts";

const open = ({ program }: Script, keys: object = {}, options: Parameters<typeof openOutlet>[1] = {}) =>
  openOutlet({ kind: "command", program, ...keys }, { timeoutMs: 60_000, ...options });

function onManyDevices({ program }: Script) {
  const entries = Array.from({ length: 12 }, (_, index) => ({ kind: "command", program, address: `pdu-${index}` }));
  return openOutlets(entries, { timeoutMs: 60_000 });
}

const actionsOf = ({ lines }: Script): string[] => lines("input").flatMap((line) => /^action=(.*)/.exec(line)?.[1] ?? []);

/** A zombie has ended too. */
function isRunning(pid: string): boolean {
  try {
    return !readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z ");
  } catch {
    return false;
  }
}

outletContract("a script", async () => {
  const { lines, program } = writeScript(`[ "$password" = '${outletSecret}' ] && [ $plug -lt 2 ] || { cat $HERE/input >&2; exit 1; }
case $action in
  on | off) echo $action >> $HERE/$plug ;;
  status) if [ "$(tail -1 $HERE/$plug)" = off ]; then echo "Status: OFF"; exit 2; fi; echo "Status: ON" ;;
esac`);
  return {
    id: undefined,
    keys: (plug, password) => ({ kind: "command", program, plug, password }),
    orders: () => ["0", "1"].map((plug) => lines(plug).map((action) => action === "on")),
  };
});

describe("the program", () => {
  it("gets the action first, no retry, and its secrets only in its input", async () => {
    const script = whileOn(`echo "$# $(pwd) $(wc -c < /proc/$$/environ)" > $HERE/started; echo "Success: Powered OFF"`);
    const keys = {
      address: "127.0.0.1",
      port: 1161,
      plug: "$(reboot) a",
      user: "me",
      password: secretReference,
      options: { lanplus: true },
    };
    expect(await open(script, keys).off(mainsPermit("mains-off"))).toEqual({ did: "sent", answer: "Success: Powered OFF" });
    const rest = [
      "retry_on=0",
      "ip=127.0.0.1",
      "ipport=1161",
      "plug=$(reboot) a",
      "username=me",
      `password=${outletSecret}`,
      "lanplus=true",
    ];
    expect(script.lines("input")).toEqual(["action=status", ...rest, "action=off", ...rest]);
    // No arguments, and no bytes of environment.
    expect(script.lines("started")).toEqual(["0 / 0"]);
  });

  it("is started for the switch only after the gate, and not at all if that is closed", async () => {
    const script = writeProgram('#!/bin/sh\necho >> $HERE/starts\necho "Status: ON"\n');
    let atGate = 0;
    const gate = async () => {
      atGate = script.lines("starts").length;
    };
    await open(script).off(mainsPermit("mains-off", { gate }));
    const closed = () => Promise.reject(new GateClosedError("m0", "mains-off", "frozen"));
    await failure(open(script).off(mainsPermit("mains-off", { gate: closed })));
    expect([atGate, script.lines("starts").length]).toEqual([1, 3]);
  });

  it("is not asked for a meter or an id", async () => {
    const script = whileOn("");
    expect([await open(script).watts(), await open(script).deviceId(), actionsOf(script)]).toEqual([undefined, undefined, []]);
  });
});

describe("an option that is turned off", () => {
  const options = { ssl_insecure: false, "use-sudo": "No", notls: "off", verbose: 0, lanplus: false, cipher: 0 };
  const passed = ({ lines }: Script) => lines("input").filter((line) => !/^(action|retry_on)=/.test(line));
  const parameter = (name: string, content: string) => `<parameter name="${name}"><content ${content}/></parameter>`;
  const metadata = [
    parameter("notls", 'type="boolean"'),
    parameter("verbose", 'type="boolean" default="0"'),
    parameter("lanplus", 'type="boolean" default="1"'),
    parameter("cipher", 'type="string"'),
  ].join("");
  const write = () =>
    writeProgram(`#!/bin/sh
tee -a $HERE/input | grep -c action=metadata > /dev/null && echo '<resource-agent><parameters>${metadata}</parameters></resource-agent>' && exit
echo "Status: ON"`);

  it("is left out for an agent if it is a flag that is off by default", async () => {
    const script = write();
    symlinkSync(script.program, script.at("fence_test"));
    const outlet = open({ ...script, program: script.at("fence_test") }, { options });
    await outlet.state();
    expect(passed(script)).toEqual(["lanplus=false", "cipher=0"]);
    await outlet.state();
    expect(actionsOf(script)).toEqual(["metadata", "status", "status"]);
  });

  it("is passed to a script, unless its presence gives up a protection", async () => {
    const script = write();
    await open(script, { options }).state();
    expect([actionsOf(script), passed(script)]).toEqual([["status"], ["notls=off", "verbose=0", "lanplus=false", "cipher=0"]]);
  });
});

describe("readings that keep failing", () => {
  /** `poll` reads every outlet once, a minute after the last time. */
  function start(plugs: readonly string[], keys: object = { password: secretReference }) {
    const script = writeScript(
      '[ -e $HERE/works ] && [ $plug = good ] || { echo "Unable to connect/login" >&2; exit 1; }; echo "Status: ON"',
    );
    let now = 0;
    const entries = plugs.map((plug) => ({ kind: "command", program: script.program, address: "pdu", plug, ...keys }));
    const outlets = openOutlets(entries, { timeoutMs: 60_000, clock: { ...systemClock, mono: () => now } });
    const poll = async (times: number) => {
      let answers: string[] = [];
      for (let left = times; left > 0; left -= 1) {
        now += 60_000;
        answers = [];
        for (const outlet of outlets) answers.push(await outlet.state().then(({ state }) => state, explain));
      }
      return answers;
    };
    return { outlets, poll, logins: () => actionsOf(script).length, fix: () => writeFileSync(script.at("works"), "") };
  }

  it.each([{ password: secretReference }, { options: { token: secretReference } }])("pause with %j, and say why", async (keys) => {
    const { fix, logins, poll } = start(["good", "2", "3"], keys);
    expect((await poll(10))[0]).toMatch(/paused for .* can lock the account.*Unable to connect\/login.*reload/);
    expect(logins()).toBe(4);
    fix();
    expect([(await poll(12))[0], logins() > 4]).toEqual(["on", true]);
  });

  it("do not pause a switch, or without a secret", async () => {
    const [locked, open] = [start(["good"]), start(["good"], {})];
    await Promise.all([locked.poll(5), open.poll(5)]);
    expect([locked.logins(), open.logins()]).toEqual([3, 5]);
    locked.fix();
    expect([(await locked.outlets[0]?.on(mainsPermit("mains-on")))?.did, await locked.poll(1)]).toEqual(["already", ["on"]]);
  });

  it("for wrong plugs do not stop the other outlets of the device", async () => {
    const { fix, poll } = start(["1", "2", "good"]);
    fix();
    await poll(1);
    for (let round = 0; round < 3; round += 1) expect((await poll(1))[2]).toBe("on");
  });
});

describe("a reading", () => {
  it.each([
    ['printf "a warning\\nStatus: OFF\\r\\n"; exit 2', "off"],
    ["printf 'Status: ON'; echo 'Status: OFF' >&2", "on"],
  ])("of `%s` is %s", async (body, state) => {
    expect((await open(writeScript(body)).state()).state).toBe(state);
  });

  it.each([
    ["a syntax error, with which sh exits with 2", "if then", "exited with 2: "],
    ["exit code 2 alone", "exit 2", "exited with 2"],
    ["exit code 0 alone", "", "exited with 0, and printed nothing"],
    ["OFF with exit code 0", 'echo "Status: OFF"', "exited with 0: Status: OFF"],
    ["ON with exit code 2", 'echo "Status: ON"; exit 2', "exited with 2: Status: ON"],
    ["both states", 'echo "Status: ON"; echo "Status: OFF"; exit 2', "Status: ON; Status: OFF"],
    ["OFF within a line", 'echo "cannot read Status: OFF"; exit 2', "cannot read"],
    ["OFF as an error", 'echo "Status: OFF" >&2; exit 2', "exited with 2"],
    ["a crash", 'echo "Status: OFF"; kill -KILL $$', "was killed by SIGKILL"],
    ["control characters", "printf '\\033[2Jgone'; exit 1", "\ufffd[2Jgone"],
  ])("fails for %s", async (_, body, message) => {
    const error = await failure(open(writeScript(body)).state());
    expect(error).toMatchObject({ code: "LO_BMC_REFUSED", effect: "none", message: expect.stringContaining(message) });
  });

  it.each([
    ["#!/bin/sh\r\necho\r\n", "cannot be started: it has Windows line endings"],
    ["#! /usr/bin/pythn -u\n", "cannot be started: its interpreter /usr/bin/pythn does not exist"],
    ['#!/bin/sh\n[ "$1" = status ]', "gets action=status on its standard input"],
  ])("of the script %j says: %s", async (text, said) => {
    expect(explain(await failure(open(writeProgram(text)).state()))).toContain(said);
  });

  it("that times out suggests a timeout in the script", async () => {
    const error = await failure(open(writeScript("sleep 600"), {}, { timeoutMs: 50 }).state());
    expect(explain(error)).toMatch(/timed out, and printed nothing.*shorter timeout of its own/);
  });

  it("keeps a short part of a long output", async () => {
    const error = await failure(open(writeScript("seq 300000; exit 1")).state());
    expect(String(error)).toMatch(/exited with 1: \d{5}; \d{5}; \d{5}$/);
  });

  it("waits while eight others run, and a switch does not", async () => {
    const script = writeScript('echo >> $HERE/running; until [ -e $HERE/go ]; do sleep 0.1; done; echo "Status: ON"');
    const outlets = onManyDevices(script);
    let readings: Promise<unknown> | undefined;
    const gate = async () => {
      readings = Promise.all(outlets.map((outlet) => outlet.state()));
      await eventually(() => expect(script.lines("running").length).toBeGreaterThanOrEqual(8));
    };
    expect((await open(whileOn("exit 0")).off(mainsPermit("mains-off", { gate }))).did).toBe("sent");
    expect(script.lines("running")).toHaveLength(8);
    writeFileSync(script.at("go"), "");
    expect(await readings).toHaveLength(12);
  });

  it("does not wait behind devices that have failed before", async () => {
    const script = writeScript("[ -e $HERE/hang ] && echo >> $HERE/running; while [ -e $HERE/hang ]; do sleep 0.1; done; exit 1");
    const outlets = onManyDevices(script);
    const readAll = () => Promise.all(outlets.map((outlet) => failure(outlet.state())));
    await readAll();
    writeFileSync(script.at("hang"), "");
    const hanging = readAll();
    await eventually(() => expect(script.lines("running").length).toBeGreaterThanOrEqual(8));
    expect([(await open(whileOn("")).state()).state, script.lines("running").length]).toEqual(["on", 8]);
    rmSync(script.at("hang"));
    await hanging;
  });
});

describe("a switch", () => {
  it.each(["exit 1", "exit 2", "kill -KILL $$"])("that ends with `%s` may have happened, and is not repeated", async (body) => {
    const script = whileOn(body);
    expect(await failure(open(script).off(mainsPermit("mains-off")))).toMatchObject({ effect: "unknown" });
    expect(actionsOf(script)).toEqual(["status", "off"]);
  });

  it("has no effect if the program cannot be started", async () => {
    const script = whileOn("");
    const error = await failure(open(script).off(mainsPermit("mains-off", { gate: async () => rmSync(script.program) })));
    expect(error).toMatchObject({ effect: "none", message: expect.stringContaining("cannot be started") });
  });

  it("is killed at the deadline with all its processes, also those that ignore SIGTERM", async () => {
    const script = whileOn("trap '' TERM; sleep 600 & printf '%s\\n' $$ $! > $HERE/pids; wait");
    const deadline = new AbortController();
    const ended = failure(open(script).off(mainsPermit("mains-off", { signal: deadline.signal })));
    await eventually(() => expect(script.lines("pids").filter(isRunning)).toHaveLength(2));
    deadline.abort();
    expect(await ended).toMatchObject({ code: "LO_BMC_TIMEOUT", effect: "unknown" });
    await eventually(() => expect(script.lines("pids").filter(isRunning)).toEqual([]));
  });

  it("leaves no process behind that could switch later", async () => {
    const script = whileOn("sleep 600 & echo $! > $HERE/pids");
    expect(await open(script).off(mainsPermit("mains-off"))).toEqual({ did: "sent", answer: "exit code 0" });
    await eventually(() => expect(script.lines("pids").map(isRunning)).toEqual([false]));
  });

  it("does not wait for a daemon that keeps the output open", async () => {
    const script = whileOn(
      "setsid sh -c ': > $HERE/daemon; while [ -e $HERE/daemon ]; do sleep 0.1; done' &\nuntil [ -e $HERE/daemon ]; do sleep 0.1; done",
    );
    expect([(await open(script).off(mainsPermit("mains-off"))).did, existsSync(script.at("daemon"))]).toEqual(["sent", true]);
  });

  it("is not sent if the reading before it hangs", async () => {
    const script = writeScript("sleep 600");
    const error = await failure(open(script, {}, { timeoutMs: 50 }).off(mainsPermit("mains-off")));
    expect([codeOf(error), error, actionsOf(script).includes("off")]).toEqual([
      "LO_BMC_TIMEOUT",
      expect.objectContaining({ effect: "none" }),
      false,
    ]);
  });
});

it.each([outletSecret, "p4ss"])("hides the secret %s in errors and answers", async (secret) => {
  const echo = 'echo "unknown option community=$community"';
  const keys = { options: { community: secretReference } };
  const error = await failure(open(writeScript(`${echo} >&2; exit 1`), keys, { secret }).state());
  const { answer } = await open(whileOn(echo), keys, { secret }).off(mainsPermit("mains-off"));
  expect([showsSecret(error), showsSecret(answer)]).toEqual([false, false]);
  expect([String(error), answer]).toEqual([expect.stringContaining("community=‹secret"), expect.stringContaining("community=‹secret")]);
});
