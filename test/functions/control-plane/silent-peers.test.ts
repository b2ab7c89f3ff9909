import { expect, test } from "vitest";
import { DeviceError, healthyRecord } from "#events";
import { askMember } from "#functions/control-plane/probes/quorum.ts";
import { type StartsSite, startsSite } from "../recovery/starts-site.ts";

/** Every call to the API, and to the Talos of a machine that is down, now takes its whole timeout. */
function dropPackets({ rig: { clock, ports, world } }: StartsSite): void {
  const slow = (target, names: string[], code: string, isSilent: () => boolean) => {
    const late =
      (name: string, call) =>
      async (...given) => {
        if (!isSilent()) return call(...given);
        await clock.sleep(
          10_000,
          given.find((one) => one instanceof AbortSignal),
        );
        throw new DeviceError(code, { target: "peer", operation: name, effect: "none" }, "no answer in 10 s");
      };
    return Object.fromEntries(names.map((name) => [name, late(name, target[name])]));
  };
  Object.assign(
    ports.cluster,
    slow(ports.cluster, ["node", "nodes", "pods"], "LO_CLUSTER_UNREACHABLE", () => !world.machine("cp-01").up()),
  );
  const { of } = ports.talos;
  ports.talos.of = (machine, ...rest) => {
    const talos = of(machine, ...rest);
    const isDown = () => !world.machine(machine).up();
    const etcd = { ...talos.etcd, ...slow(talos.etcd, ["status"], "LO_TALOS_UNREACHABLE", isDown) };
    return { ...talos, etcd, ...slow(talos, ["reachesApi"], "LO_TALOS_UNREACHABLE", isDown) };
  };
  const { signsOfLife } = ports.os;
  ports.os.signsOfLife = (machine) => clock.sleep(world.machine(machine).up() ? 0 : 3000).then(() => signsOfLife(machine));
}

test.each([0, 4, 8, 12, 16])("the cut follows an approval within 15 s, although no peer responds (%i s later)", async (seconds) => {
  const site = await startsSite("quorum, asked");
  dropPackets(site);
  for (const box of site.rig.world.machines()) box.hang();
  await site.pass(240 + seconds);
  await site.approveAll();
  await site.pass(15);
  expect(site.cuts()).toBe(1);
});

test("a control plane with only a plug is cut within 15 s too", async () => {
  const site = await startsSite("quorum, asked", { controlPlane: { withoutBmc: true, outlets: 1 } });
  dropPackets(site);
  for (const box of site.rig.world.machines()) box.hang();
  await site.pass(240);
  await site.approveAll();
  await site.pass(15);
  expect(site.box.writes.map(({ verb }) => verb)).toContain("mains-off");
});

const runOf = async ({ rig }: StartsSite, id: string) =>
  (await Array.fromAsync(rig.worker.runs.newest())).find((run) => run.function === id);

/** The machine is reconnected when the run first calls this method of its BMC. */
function returnsAt({ box, rig: { ports, runtime } }: StartsSite, method: string): void {
  const { of } = ports.power;
  ports.power.of = (...given) => ({
    ...of(...given),
    async [method](...request) {
      if (await runtime.claims.holder(box.name)) box.isolate(false);
      return of(...given)[method](...request);
    },
  });
}

test.each([
  ["while the guards are asked", "activity"],
  ["during the login to its BMC", "off"],
])("a machine that returns %s is not cut, and that is no failure", async (_, method) => {
  const site = await startsSite("quorum, unasked");
  returnsAt(site, method);
  site.box.isolate();
  await site.pass(300);
  expect(site.cuts()).toBe(0);
  expect((await runOf(site, "control-plane-lost")).outcome).toMatchObject({ status: "ok", code: "needless" });
  expect((await runOf(site, "quorum-lost")).outcome.status).toBe("ok");
});

test("you are asked about a machine that failed while Lightsout was not watching", async () => {
  const site = await startsSite("quorum, unasked");
  site.box.hang();
  await site.pass(60);
  await healthyRecord.change(site.rig.runtime.store, site.name, (record) => ({ ...record, watch: record.watch - 1 }));
  await site.pass(180);
  expect(site.cuts()).toBe(0);
  expect(await site.questions()).toMatchObject([{ reason: expect.stringContaining("was not watching when cp-01 went down") }]);
});

test.each([
  [["w-01", "w-02"], /no worker confirms.*w-01.*w-02 can open a TCP connection.*load balancer/],
  [["w-02"], /workers disagree.*w-02 can open a TCP connection/],
])("if %j can connect to a load balancer, that is no evidence of an API, and you are asked", async (connecting, reason) => {
  const site = await startsSite("quorum, unasked");
  const { talos } = site.rig.ports;
  const { of } = talos;
  talos.of = (machine) => ({ ...of(machine), reachesApi: async () => connecting.includes(machine) });
  site.box.hang();
  await site.pass(240);
  const [question] = await site.questions();
  expect([site.cuts(), question.reason]).toEqual([0, expect.stringMatching(reason)]);
  expect(question.reason).not.toContain("healthy cluster");
});

test.each([
  [false, true],
  [true, false],
])("a member without a leader (learner: %s) is a witness: %s", async (learner, lacksLeader) => {
  const { clock, ports } = (await startsSite("quorum, unasked")).rig;
  const { of } = ports.talos;
  const status = async () => ({ ...(await of("cp-01").etcd.status()), leader: undefined, learner });
  ports.talos.of = (machine) => ({ ...of(machine), etcd: { ...of(machine).etcd, status } });
  expect(await askMember("cp-01", ports, clock)).toMatchObject({ is: "answering", lacksLeader });
});
