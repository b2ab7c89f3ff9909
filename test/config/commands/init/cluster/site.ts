import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createCli } from "#adapters/cli/mod.ts";
import { type Around, initCluster } from "#config/commands/init/cluster/cluster.ts";
import { loadConfig } from "#config/load.ts";
import { steadyClock } from "#events/testing/mod.ts";
import { forTest } from "#test/contracts/chat/rig.ts";
import { createRack, type RackMachine } from "#test/lab/rack.ts";
import { login, newFile } from "../run.ts";

export const box = (name: string, more: Partial<RackMachine> = {}): RackMachine => ({ name, bmc: "none", model: "Box 1", ...more });

/** A person's home with the logins of a running lab, and an empty folder for Lightsout. */
export async function site(machines: readonly RackMachine[], around: Around = {}) {
  const rack = await forTest(createRack({ machines, scale: 1 }));
  const file = newFile();
  const home = dirname(newFile());
  const write = (name: string, text: string) => {
    mkdirSync(dirname(join(home, name)), { recursive: true });
    writeFileSync(join(home, name), text, { mode: 0o600 });
    return join(home, name);
  };
  write(".kube/config", rack.kube.kubeconfig);
  write(".talos/config", rack.talosconfig);
  const env: Record<string, string> = { HOME: home, BMC_PASSWORD: login.password, LIGHTSOUT_LISTEN: "127.0.0.1:0" };

  /** Runs the command line. Somebody types the answers, if there are any. */
  const type = async (line: string, answers?: string[]) => {
    const lines: string[] = [];
    const say = (text: string) => void lines.push(text);
    const ask = async (question: string) => {
      say(question);
      return answers?.shift() ?? Promise.reject(new Error(`nobody answers: ${question}`));
    };
    const cli = createCli({
      out: say,
      err: say,
      env,
      terminal: answers && { ask, askSecret: ask },
      serve: async () => undefined,
      demo: async () => 0,
      doctor: async () => [],
      schema: async () => ({}),
      init: (asked) => initCluster(asked, env, { clock: steadyClock(100), osAddress: rack.osAddress, ...around }),
    });
    return { exit: await cli.run(line.split(" ")), out: lines.join("\n") };
  };
  const config = () => loadConfig(file, { env }).config;
  return {
    rack,
    file,
    env,
    write,
    type,
    config,
    init: (flags = "", answers?: string[]) => type(`init --cluster --out ${file} ${flags}`.trim(), answers),
    text: () => readFileSync(file, "utf8"),
    machine: (name: string) => config().machines.find((one) => one.name === name),
  };
}
