import { startRig } from "../rig.ts";

/** Control planes and two workers, watched by the product's controllers. */
export async function startSite({ planes = 3, change = (ports) => ports, adapt = undefined, ...options } = {}) {
  const control = Array.from({ length: planes }, (_, at) => ({ name: `cp-0${at + 1}`, role: "control-plane", pool: "control" }));
  const workers = ["w-01", "w-02"].map((name) => ({ name, rack: "a" }));
  const rig = await startRig({ machines: [...control, ...workers].map((one) => ({ ...one, talos: "v1.14.0" })), ...options });
  rig.world.api.watchMs = 10_000;
  await rig.restart({ ports: change(rig.ports), adapt: adapt ?? withoutDrift });
  await rig.pass(2);
  return {
    ...rig,
    box: rig.world.machine,
    etcd: rig.world.etcd,
    entriesWithoutNews: async () => (await rig.entries()).filter(({ severity }) => severity !== "news"),
  };
}

/** The machines run a newer Talos than the fakes declare. */
const withoutDrift = (controller) => (controller.name === "drift" ? undefined : controller);
