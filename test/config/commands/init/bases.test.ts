import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { composeMachineConfig } from "#adapters/machineconfig/compose.ts";
import { createTalos } from "#adapters/os/talos/mod.ts";
import { saveBases } from "#config/commands/init/cluster/bases.ts";
import { parseConfig } from "#config/load.ts";
import { compose } from "#config/wire/compose.ts";
import { systemClock } from "#events";
import { steadyClock } from "#events/testing/mod.ts";
import { readChange } from "#functions/upgrade/steps/config-change.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { generated } from "#test/lab/generated-config.ts";
import { createHost } from "#test/lab/host.ts";
import { createTalosApi, plainSchematic, type TalosApi } from "#test/lab/talos-api.ts";
import { createTalosAuthority } from "#test/lab/talos-cert.ts";

const authority = createTalosAuthority();
const talosconfigText = authority.talosconfig(["os:admin"]);
const schematic = "ab".repeat(32);
const stock = "ghcr.io/siderolabs/installer:v1.13.9";
const worker = generated("worker");
const document = (kind: string, keys: object) => ({ apiVersion: "v1alpha1", kind, ...keys });

/** What each machine runs, and what a file would declare for it. */
const machines: Record<string, { config: string; slot?: object; talos?: object; role?: "control-plane" }> = {
  "named-by-dhcp": { config: worker },
  "secure-boot": {
    config: worker.replace(stock, `factory.talos.dev/installer-secureboot/${schematic}:v1.13.9`),
    slot: { schematic, secureBoot: true },
    talos: { schematic, secureBoot: true },
  },
  upgraded: {
    config: worker.replace(stock, `factory.talos.dev/metal-installer/${plainSchematic}:v1.11.2`),
    slot: { schematic },
    talos: { schematic },
  },
  documents: {
    role: "control-plane",
    config: generated("control-plane", {
      documents: [
        document("HostnameConfig", { hostname: "documents", auto: "off" }),
        document("NetworkDefaultActionConfig", { ingress: "accept" }),
        document("ExtensionServiceConfig", { name: "nut-client", environment: ["UPS=eaton"] }),
      ],
    }).replace(/ {2}proxy:\n.*\n/, ""),
  },
  pinned: { config: generated("worker", { documents: [] }).replace("kubelet:v1.36.3", `kubelet:v1.36.3@sha256:${schematic}`) },
};

async function start(names: readonly string[]) {
  const clock = steadyClock(20);
  const folder = mkdtempSync(join(tmpdir(), "bases-"));
  const boxes = new Map<string, TalosApi>();
  for (const name of names) {
    const { config, role = "worker", slot = {} } = machines[name] ?? { config: worker };
    const box = await createTalosApi({ host: createHost({ name, clock, gpus: 0 }), clock, authority, role, slot });
    box.os.config = config;
    box.disks = box.disks.map((disk, at) => (at === 0 ? { ...disk, serial: `S-${name}` } : disk));
    boxes.set(name, box);
  }
  const file = join(folder, "talosconfig");
  writeFileSync(file, talosconfigText, { mode: 0o600 });
  const addressOf = (name: string) => ({ host: "127.0.0.1", port: boxes.get(name)?.port ?? 0 });
  const talos = createTalos({ talosconfig: { file }, addressOf, clock: systemClock });
  onTestFinished(async () => {
    await Promise.all([talos, ...boxes.values()].map((one) => one.close()));
    rmSync(folder, { recursive: true });
  });
  const save = async (answer: string, chosen: { name: string; node?: string }[] = names.map((name) => ({ name }))) => {
    const questions: string[] = [];
    const ask = async (question: string) => {
      questions.push(question);
      return answer;
    };
    return {
      ...(await saveBases({ asked: { say: () => undefined, terminal: { ask, askSecret: ask } }, folder, talos, machines: chosen })),
      questions,
    };
  };
  return { boxes, folder, save, bases: join(folder, "machine-configs") };
}

test("the question says what the files hold, and a no writes nothing", async () => {
  const { bases, save } = await start(["w1"]);
  expect(await save("n")).toEqual({ files: new Map(), failed: [], questions: [expect.stringMatching(/cluster's keys.*git ignores/)] });
  expect(existsSync(bases)).toBe(false);
});

test("it saves privately, overwrites nothing, and goes on without a machine that is silent or another one", async () => {
  const { bases, boxes, save } = await start(["w1", "w2", "w3", "w4"]);
  mkdirSync(bases);
  writeFileSync(join(bases, "w2.yaml"), "mine");
  await boxes.get("w3")?.close();
  const { failed, files } = await save("y", [{ name: "w1" }, { name: "w2" }, { name: "w3" }, { name: "w4", node: "w9" }]);
  expect(Object.fromEntries(files)).toEqual({ w1: "./machine-configs/w1.yaml", w2: "./machine-configs/w2.yaml" });
  expect(failed.map(({ machine }) => machine).toSorted()).toEqual(["w3", "w4"]);
  const saved = readdirSync(bases).map((name) => [name, readFileSync(join(bases, name), "utf8")]);
  expect(Object.fromEntries(saved)).toEqual({ ".gitignore": "*\n", "w1.yaml": worker, "w2.yaml": "mine" });
  expect(statSync(join(bases, "w1.yaml")).mode & 0o777).toBe(0o600);
  expect((await save("y", [{ name: "w1" }])).questions).toEqual([]);
});

/** Saves the bases, and starts Lightsout with a file that names them. */
async function watched(names: readonly string[], more: { talos?: object; node?: string } = {}) {
  const { boxes, folder, save } = await start(names);
  const { files } = await save("y");
  const listed = names.map((name) => {
    const talos = {
      schematic: plainSchematic,
      disk: { serial: `S-${name}` },
      config: files.get(name),
      ...machines[name]?.talos,
      ...more.talos,
    };
    return { name, role: machines[name]?.role, ...more, talos };
  });
  const written = {
    store: { embedded: { path: join(folder, "test.db") } },
    http: { listen: "127.0.0.1:0" },
    talos: { talosconfig: "./talosconfig", version: "v1.13.9", kubernetes: "v1.36.3" },
    machines: listed,
  };
  const lightsout = await compose(parseConfig(JSON.stringify(written), { file: "lightsout.yaml", folder, env: {} }), {
    log: { fact: () => undefined, note: () => undefined },
    osAddress: (name) => ({ host: "127.0.0.1", talosPort: boxes.get(name)?.port ?? 0 }),
  });
  onTestFinished(() => lightsout.close());
  const { run } = await createRig({ hooks: { env: { LIGHTSOUT_URL: lightsout.url } } });
  return { boxes, run, ports: lightsout.ports };
}

test("with the saved bases no machine differs, and nothing is to upgrade or apply", async () => {
  const { ports, run } = await watched(Object.keys(machines));
  for (const name of Object.keys(machines)) {
    expect(await run("config", "diff", name)).toEqual({ exit: 0, out: `${name} runs its declared configuration`, err: "" });
    expect(await readChange(name, ports, AbortSignal.timeout(10_000))).toBeNull();
    expect((await ports.configs.problems(name)).filter(({ level }) => level === "error")).toEqual([]);
  }
  expect((await run("upgrade", "--all", "--plan")).out).toMatch(/^rollout would do nothing: All 5 already run v1.13.9/);
  expect((await run("upgrade", "documents", "--confirm", "documents", "--plan")).out).toContain("would do nothing");
  // A rebuild must not depend on DHCP, on the order of disks or on an old installer.
  expect((await ports.configs.render("upgraded")).text).toMatch(
    new RegExp(`${schematic}:v1.13.9.*serial: S-upgraded.*hostname: upgraded`, "s"),
  );
});

test("a name, a version or a disk that the machine does not have is still a difference", async () => {
  const { run } = await watched(["upgraded"], { node: "renamed", talos: { version: "v1.13.10", disk: { serial: "WD-0042" } } });
  const { out } = await run("config", "diff", "upgraded");
  for (const place of ["install.image", "install.diskSelector", "HostnameConfig hostname"]) expect(out).toContain(place);
});

test("a rebuild keeps the domain of a host name", async () => {
  const base = generated("worker", { documents: [document("HostnameConfig", { hostname: "w1.lan.example", auto: "off" })] });
  const hostnameFor = (hostname: string) =>
    /hostname: (.*)/.exec(composeMachineConfig({ base, facts: { hostname, role: "worker" } }).text)?.[1];
  expect([hostnameFor("w1"), hostnameFor("w2")]).toEqual(["w1.lan.example", "w2"]);
});
