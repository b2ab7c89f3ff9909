import type { Machine } from "#adapters/inventory/port.ts";
import type { ActVerb } from "#events";
import { install, limitJoin, type Starting, type Surroundings, start } from "./boot.ts";
import { failAtShutdown, lacksCni } from "./failed-pods.ts";
import { healthyBmc, healthyHost } from "./faults.ts";
import { applyAtBoot, createFakeFirmware } from "./firmware.ts";
import { createFakeGpus } from "./gpus.ts";
import { type FakeMachine, forceDetach, type NodeMarks, nothingDone, unmarked } from "./machine.ts";
import { createFakeBootSequence } from "./misconfiguration.ts";
import { createFakeSickness } from "./sickness.ts";
import { notReadyOf } from "./symptoms.ts";
import { createFakeSystem } from "./system.ts";

/** From the acknowledgement of a sequence until the operating system is down. */
const teardownMs = 2000;
/** Talos may close its port for this long after it has accepted its first configuration. */
const closedMs = 10_000;
/** How long a machine that is off at the start has been down already. */
const longAgoMs = 3_600_000;

/** @param how the state at the start: `on` and in service, `off`, or `blank`, which is off with nothing on its disk */
export function createFakeMachine(facts: Machine, around: Surroundings, how: "on" | "off" | "blank"): FakeMachine {
  const { timeline, etcd, configs } = around;
  const { name } = facts;
  const hasTalos = !facts.hypervisor;
  const bmc = healthyBmc();
  const host = healthyHost();
  const firmware = createFakeFirmware();
  const writes: { verb: ActVerb; at: number; run: string }[] = [];
  const did = nothingDone();
  const firmwareStarts: number[] = [];
  const violations: string[] = [];
  const { version, schematic } = configs.declared(name);
  const system = createFakeSystem(name, how === "blank" ? undefined : { slot: { version, schematic }, configuration: configs.text(name) });
  const wakeFollowers = () => {
    for (const wake of system.followers) wake();
  };
  const log = (message: string, facility = "kern") => {
    system.dmesg.push(`${facility}: warning: [${new Date(timeline.now()).toISOString()}]: ${message}`);
    wakeFollowers();
  };
  const gpus = createFakeGpus(name, facts.gpus, log);
  const changeNow = (work: () => void): void => {
    advance();
    change(work);
  };
  const sickness = createFakeSickness({
    timeline,
    log,
    machine: () => machine,
    change: changeNow,
    restart() {
      if (power === "on") starting.restart("firmware");
    },
  });
  let asks: { readonly to: "on" | "off"; readonly at: number }[] = [];
  let power: "on" | "off" = how === "on" ? "on" : "off";
  /** Set while the machine's outlets are off: its power state at the moment when they went off. */
  let beforeCut: "on" | "off" | undefined;
  let bmcFrom = Number.NEGATIVE_INFINITY;
  let hung = false;
  /** A reboot or a shutdown has stopped the kubelet, and then hangs. */
  let stuck = false;
  let isolated = false;
  let mode: "running" | "maintenance" = "running";
  let life = 0;
  let boots = 1;
  let upAt = how === "on" ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  let closedUntil = Number.NEGATIVE_INFINITY;
  let reportedBoot = 1;
  let downAt = how === "on" ? timeline.now() : timeline.now() - longAgoMs;
  let reportedAt = downAt;
  let reportedReady = true;
  let launchedAt = timeline.now() - longAgoMs;

  const reaches = (now = timeline.now()) => power === "on" && !hung && !isolated && !boot.mistakes().badAddress && now >= upAt;
  const serves = (now = timeline.now()) => reaches(now) && mode === "running";
  const reports = (now: number) =>
    hasTalos && serves(now) && !stuck && boot.allowsKubelet() && !sickness.of("dead-kubelet") && !sickness.of("waits-for-time");
  const isNetworked = (now: number) => around.networked() && !lacksCni(machine.pods, now);
  const isReady = (now: number) => reports(now) && now >= upAt + host.readyMs && notReadyOf(machine, now) === undefined && isNetworked(now);
  /** Records when the machine was last up, and in which boot, before something changes. */
  const note = (now = timeline.now()) => {
    if (!serves(now)) return;
    downAt = now;
    if (!reports(now)) return;
    reportedAt = now;
    reportedBoot = boots;
    node.reported = true;
  };
  const change = (work: () => void) => {
    const now = timeline.now();
    note(now);
    if (reports(now)) reportedReady = isReady(now);
    work();
    wakeFollowers();
  };
  const starting: Starting = {
    later(ms, happen) {
      const mine = life;
      timeline.after(ms, () => {
        if (mine === life && !hung) happen();
      });
    },
    answers(inMs, slot, as) {
      system.running = slot;
      system.passingAddress = undefined;
      mode = as;
      upAt = timeline.now() + inMs;
      boot.start(inMs);
      starting.later(inMs, () => {
        system.stage = as;
        if (as === "maintenance") return;
        if (!boot.isDownloading?.()) startServices();
      });
    },
    restart: (by) => change(() => launch(by)),
  };
  const startServices = (): void => {
    node.exists = hasTalos;
    etcd.came();
    if (facts.role === "control-plane") limitJoin(machine, etcd, starting);
    starting.later(host.readyMs, () => {
      const now = timeline.now();
      if (boot.isFinished() && reports(now) && notReadyOf(machine, now) === undefined) system.upgradePending = false;
    });
  };
  const boot = createFakeBootSequence({
    ...starting,
    system,
    change: changeNow,
    isControlPlane: facts.role === "control-plane",
    log: (message) => log(message, "user"),
    servicesStarted: startServices,
  });
  const launch = (by: "firmware" | "kexec", wasOff = false) => {
    etcd.went(name);
    life += 1;
    boots += 1;
    launchedAt = timeline.now();
    if (by === "firmware") firmwareStarts.push(launchedAt);
    hung = false;
    stuck = false;
    upAt = Number.POSITIVE_INFINITY;
    system.stage = "booting";
    system.etcdFailure = undefined;
    system.previousDmesg = system.dmesg;
    system.dmesg = system.dmesg.filter((line) => !/\]: (NVRM: |\[talos\] service)/.test(line));
    gpus.started(by === "kexec" ? by : "reboot");
    sickness.started(wasOff ? "power-cycle" : "reboot");
    if (sickness.of("dead-disk") || (by === "kexec" && sickness.of("hangs-in-kexec"))) return;
    const flashMs = by === "firmware" ? applyAtBoot(firmware, timeline) : 0;
    if (flashMs > 0) starting.later(flashMs, () => start(machine, by, around, starting));
    else start(machine, by, around, starting);
  };
  const noteInterruption = (what: string): void => {
    if (timeline.now() < firmware.writesUntil) violations.push(`${name} ${what} during a firmware flash`);
  };
  const turn = (to: "on" | "off") => {
    if (to === power || (to === "on" && beforeCut)) return;
    did[to] += 1;
    if (to === "off") noteInterruption("went off");
    change(() => {
      etcd.went(name);
      power = to;
      life += 1;
      hung = false;
      upAt = Number.POSITIVE_INFINITY;
    });
    if (to === "on") launch("firmware", true);
    else gpus.lost("cold-cycle");
  };
  const advance = (): number => {
    const now = timeline.catchUp();
    note(now);
    if (power !== "on" || now !== reportedAt) forceDetach(machine, now);
    return now;
  };
  /** Whether a reboot or shutdown that begins now will hang. If so, marks the machine as stuck. */
  const getsStuck = (): boolean => {
    if (sickness.of("hangs-at-shutdown"))
      change(() => {
        stuck = true;
      });
    return stuck;
  };
  const node: NodeMarks = { exists: hasTalos && how !== "blank", deletions: 0, reported: true, systemUUID: undefined, ...unmarked() };

  const machine: FakeMachine = {
    name,
    facts,
    bmc,
    host,
    outlets: [],
    node,
    gpus,
    firmware,
    sickness,
    boot,
    system,
    override: { target: "none", once: false },
    pods: [],
    volumes: [],
    writes,
    firmwareStarts,
    did,
    violations,
    armsUsed: new Set(),
    serves,
    isStuck: () => stuck,
    canRunEtcd: () => !stuck && boot.allowsEtcd() && system.etcdFailure === undefined,
    power() {
      advance();
      return power;
    },
    up() {
      return serves(advance());
    },
    reports: () => reports(advance()),
    lastReport() {
      advance();
      return reportedAt;
    },
    answers() {
      advance();
      if (!hasTalos || !reaches()) return undefined;
      // Once the machine has a configuration, it shows the cluster's certificate, even while Talos is still being installed.
      return system.stage === "installing" ? "running" : mode;
    },
    listensFrom: () => Math.max(upAt, closedUntil),
    lastUp() {
      advance();
      return downAt;
    },
    bootID() {
      advance();
      return `${name}-boot-${reportedBoot}`;
    },
    kernel() {
      advance();
      return `${name}-boot-${boots}`;
    },
    uptimeMs: () => advance() - launchedAt,
    isReady: () => isReady(advance()),
    wasReady() {
      const now = advance();
      return reports(now) ? isReady(now) : reportedReady;
    },
    hang() {
      changeNow(() => {
        hung = true;
      });
    },
    panic(timeoutMs, how = "firmware") {
      machine.hang();
      const mine = life;
      timeline.after(timeoutMs, () => {
        if (mine === life && power === "on") starting.restart(how);
      });
    },
    isolate(cut = true) {
      changeNow(() => {
        isolated = cut;
      });
      if (!cut) etcd.came();
    },
    press(to, inMs = 0, ours = false) {
      const ask = { to, at: advance() + inMs };
      asks.push(ask);
      if (ours && to === "off" && power === "on") etcd.asked(name, `${name} was switched off`);
      timeline.after(inMs, () => {
        asks = asks.filter((item) => item !== ask);
        turn(to);
      });
    },
    feed(hasMains, ours = false) {
      const now = advance();
      if (hasMains === (beforeCut === undefined)) return;
      if (ours && power === "on") etcd.asked(name, `${name} lost its mains`);
      const starts = hasMains && (host.whenMainsReturn === "last" ? beforeCut : host.whenMainsReturn) === "on";
      if (!hasMains) gpus.lost("mains");
      beforeCut = hasMains ? undefined : power;
      bmcFrom = hasMains ? now + bmc.startMs : Number.POSITIVE_INFINITY;
      if (hasMains && !bmc.broken) Object.assign(bmc, { silent: false, hung: false });
      turn(starts ? "on" : "off");
    },
    bmcRuns: () => timeline.now() >= bmcFrom,
    take(verb, run) {
      const now = advance();
      writes.push({ verb, at: now, run });
      if (verb === "reset-controller" || verb === "mains-off") noteInterruption(`got ${verb}`);
    },
    shutDown(ours = false) {
      advance();
      if (power !== "on" || hung || timeline.now() < upAt) return;
      system.stage = "shutting-down";
      failAtShutdown(machine.pods, timeline.now());
      if (!getsStuck()) machine.press("off", host.shutdownMs, ours);
    },
    goDown(ending, before) {
      noteInterruption("was shut down or rebooted");
      etcd.asked(name, `${name} was told to go down`);
      failAtShutdown(machine.pods, timeline.now());
      if (getsStuck()) return;
      starting.later(teardownMs, () => {
        before?.();
        if (ending === "off") turn("off");
        else starting.restart(ending);
      });
    },
    install(configuration) {
      const { running } = system;
      closedUntil = timeline.now() + closedMs;
      if (running) install(machine, configuration, around, starting, running);
    },
    asked(withinMs = Number.POSITIVE_INFINITY) {
      const now = advance();
      const last = asks.at(-1);
      return last && last.at - now <= withinMs ? last.to : undefined;
    },
  };
  return machine;
}
