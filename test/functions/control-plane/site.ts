import { onTestFinished } from "vitest";
import { startControllers } from "../controllers.ts";
import { startRig } from "../rig.ts";

/** Control planes and two workers, watched by the product's controllers. */
export async function startSite({ planes = 3, change = (ports) => ports, adapt = undefined, ...options } = {}) {
  const control = Array.from({ length: planes }, (_, at) => ({ name: `cp-0${at + 1}`, role: "control-plane", pool: "control" }));
  const workers = ["w-01", "w-02"].map((name) => ({ name, rack: "a" }));
  const rig = await startRig({ machines: [...control, ...workers].map((one) => ({ ...one, talos: "v1.14.0" })), ...options });
  rig.world.api.watchMs = 10_000;
  const watch = () => startControllers({ worker: rig.worker, ports: change(rig.ports) }, { adapt: adapt ?? withoutDrift });
  let stop = await watch();
  onTestFinished(() => stop());
  const pass = (minutes: number) => rig.clock.sleep(minutes * 60_000);
  await pass(2);
  return {
    ...rig,
    pass,
    box: rig.world.machine,
    etcd: rig.world.etcd,
    entries: async () => (await rig.runtime.attention.all()).filter(({ severity }) => severity !== "news"),
    /** Forgets all that is not in the store. */
    async restart() {
      await stop();
      stop = await watch();
    },
  };
}

/** The machines run a newer Talos than the fakes declare. */
const withoutDrift = (controller) => (controller.name === "drift" ? undefined : controller);
