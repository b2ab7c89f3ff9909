import { expect, test } from "vitest";
import type { InitOptions } from "#adapters/cli/mod.ts";
import type { Talos } from "#adapters/os/port.ts";
import { enterBmcs } from "#config/commands/init/cluster/bmcs.ts";
import type { Setup } from "#config/commands/init/device.ts";
import { type Draft, openDraft } from "#config/commands/init/file.ts";
import { createLogins } from "#config/commands/init/logins.ts";
import { systemClock } from "#events";
import { box, site } from "./site.ts";

const uuidOf = (number: number) => `4c4c4544-0043-3010-8052-${String(number).padStart(12, "0")}`;
const numberIn = (name: string) => Number(/\d+$/.exec(name)?.[0]);
const schematic = "a".repeat(64);

/** Runs the command over so many Nodes, of which one does not answer and every fourth is of another model. */
async function cluster(count: number) {
  const work = { calls: 0, open: 0, mostOpen: 0 };
  const of = (name: string) => {
    const number = numberIn(name);
    const answers = {
      system: { serial: `S${number}X`, product: number % 4 === 0 ? "Large" : "Small" },
      node: { name },
      version: { tag: "v1.13.9" },
      schematic,
      extensions: [],
      disks: [{ system: true, serial: `D${number}X` }],
      macs: [],
      nvidiaGpus: 0,
    };
    const answer = (value: unknown) => async () => {
      work.calls += 1;
      return number === 7 ? Promise.reject(new Error(`${name} does not answer`)) : value;
    };
    return Object.fromEntries(Object.entries(answers).map(([call, value]) => [call, answer(value)])) as unknown as Talos;
  };
  const createTalos = () => {
    work.open += 1;
    work.mostOpen = Math.max(work.mostOpen, work.open);
    const close = async () => {
      work.open -= 1;
    };
    return { of, close };
  };
  const lab = await site([box("node-1")], { createTalos, osAddress: () => undefined });
  const { kube } = lab.rack;
  const { metadata, status, ...node } = kube.node("node-1");
  kube.partition("node-1", true);
  const annotations = { "extensions.talos.dev/schematic": schematic };
  for (let number = 1; number <= count; number += 1) {
    const own = { ...status, addresses: [], nodeInfo: { ...status.nodeInfo, systemUUID: uuidOf(number) } };
    kube.put("nodes", { ...node, metadata: { ...metadata, annotations, name: `node-${number}` }, status: own });
  }
  return { lab, work, ...(await lab.init()) };
}

/** Matches a BMC to each machine of the file. Counts how often a machine is looked at, and how often the file is checked. */
async function matched({ env, file }: Awaited<ReturnType<typeof site>>) {
  const work = { looks: 0, checks: 0 };
  const real = await openDraft(file, true, env);
  const counted = <Machine extends object>(machine: Machine) =>
    new Proxy(machine, {
      get(target, key) {
        work.looks += 1;
        return Reflect.get(target, key);
      },
    });
  const draft: Draft = {
    ...real,
    get config() {
      return real.config && { ...real.config, machines: real.config.machines.map(counted) };
    },
    enter: () => expect.unreachable("one check for each machine"),
    insert(...given) {
      work.checks += 1;
      real.insert(...given);
    },
  };
  const asked = { out: "large/lightsout.yaml", user: "lightsout", say: () => undefined } as unknown as InitOptions;
  const devices = (real.config?.machines ?? []).map(
    ({ name }) => ({ kind: "ipmi", address: `bmc-${name}`, port: 623, version: "" }) as const,
  );
  const attempt = async (address: string) => ({ notes: [], seen: { uuid: uuidOf(numberIn(address)), macs: [] } });
  const setup = {
    asked,
    draft,
    clock: systemClock,
    logins: { ...createLogins({ asked, draft }, env, devices), attempt },
  } as unknown as Setup;
  const found = devices.map((device) => ({ device, isAccepted: true }));
  await enterBmcs(setup, found, []);
  return { work, machines: real.config?.machines ?? [] };
}

test("a thousand Nodes and their BMCs take ten times the work of a hundred", async () => {
  const [few, many] = [await cluster(100), await cluster(1000)];
  expect([few.work, many.work]).toEqual([100, 1000].map((count) => ({ calls: (count - 1) * 8 + 2, open: 0, mostOpen: 32 })));
  expect(many.lab.rack.kube.requests.length - few.lab.rack.kube.requests.length).toBeLessThan(5);
  expect(many.out).toMatch(/500 of 1000.*pool worker: .* more\npool worker-large: /s);
  expect(many.out.split("\n").length).toBeLessThan(75);
  expect(many.lab.text().match(/schematic|version/g)).toHaveLength(2);

  const [some, all] = [await matched(few.lab), await matched(many.lab)];
  expect(all.machines.filter(({ bmc, name }) => bmc?.address === `bmc-${name}`)).toHaveLength(1000);
  expect(all.machines.filter(({ pool }) => pool === "worker-large")).toHaveLength(250);
  expect(all.work.checks).toBe(some.work.checks);
  expect(all.work.looks / some.work.looks).toBeLessThan(10.5);
});
