import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type Document, parseDocument } from "yaml";
import { createCli } from "#adapters/cli/mod.ts";
import { startLab } from "#config/commands/demo/lab.ts";
import { init } from "#config/commands/init/init.ts";
import { shellBlocks } from "#test/docs/pages.ts";
import type { RackMachine } from "#test/lab/rack.ts";
import { systemDisk } from "#test/lab/talos-storage.ts";

const commands = (heading: string): string[] => shellBlocks("docs/how-to/inventory.md", heading).join("").trim().split("\n");
const [plan = "", add = ""] = commands("Add it to the inventory");

/** A running site whose worker has a static address, and a blank server that it does not know. */
async function site(bmc: RackMachine["bmc"]) {
  const disks = [systemDisk({ serial: "S64GNE0R800123" }), systemDisk({ id: "nvme1n1", serial: "DATA-1", wwid: "eui.2" })];
  const lab = await startLab({
    log: { fact: () => undefined, note: () => undefined },
    machines: [
      { name: "worker-01", bmc, model: "Box1", bootMs: 15_000 },
      { name: "worker-04", bmc, model: "Box1", bootMs: 15_000, state: "blank", disks },
    ],
    unlisted: ["worker-04"],
  });
  onTestFinished(() => lab.close());
  const { file, rack } = lab;
  const edit = async (change: (document: Document) => unknown) => {
    const document = parseDocument(readFileSync(file, "utf8"));
    change(document);
    writeFileSync(file, String(document));
    await lab.reload();
  };
  const patch = "machine: { network: { interfaces: [{ interface: eno1, addresses: [10.0.20.11/24] }] } }";
  writeFileSync(join(dirname(file), "worker-01.yaml"), patch, { mode: 0o600 });
  await edit((document) => document.setIn(["machines", 0, "talos", "patches"], ["./worker-01.yaml"]));

  let run = "";
  const type = async (line: string, answers?: string[]) => {
    const asked = async () => (await (await fetch(`${lab.lightsout.url}/v1/questions`)).text()).includes(run);
    if (line.startsWith("lightsout approve")) await expect.poll(asked, { timeout: 60_000 }).toBe(true);
    const lines: string[] = [];
    const say = (text: string) => void lines.push(text);
    const ask = async (question: string) => answers?.shift() ?? Promise.reject(new Error(`nobody answers: ${question}`));
    const cli = createCli({
      out: say,
      err: say,
      env: { LIGHTSOUT_URL: lab.lightsout.url },
      terminal: answers && { ask, askSecret: ask },
      serve: async () => undefined,
      demo: async () => 0,
      doctor: async () => [],
      schema: async () => ({}),
      init: (asked) => init({ ...asked, out: file }, rack.env, { osAddress: rack.osAddress }),
    });
    const simulated = `127.0.0.1 --port ${rack.bmcs.get("worker-04")?.port} --kind ${bmc === "ipmi" ? bmc : "redfish"}`;
    const exit = await cli.run(line.replace("10.0.10.14", simulated).replace("<run>", run).split(" ").slice(1));
    if (line.startsWith("lightsout init")) await lab.reload();
    run = /^Run (\w+);/m.exec(lines.join("\n"))?.[1] ?? run;
    return { exit, out: lines.join("\n") };
  };
  return { lab, rack, type, edit };
}

test("the how-to takes an unknown blank server into the cluster", async () => {
  const { lab, rack, type } = await site("dell");
  const [arms = ""] = commands("Find unknown machines");
  const script = await (await fetch(`${lab.lightsout.bootUrl}/ipxe?serial=SN-WORKER-04`)).text();
  expect(script).toContain("not a machine of the inventory");
  expect(script).not.toContain("kernel");
  expect((await type(arms)).out).toContain("127.0.0.1  serial SN-WORKER-04");

  expect(await type(plan)).toEqual({ exit: 0, out: expect.stringContaining("Nothing was changed") });
  expect(readFileSync(lab.file, "utf8")).not.toContain("worker-04");
  expect((await type(plan, ["y", "7", "2"])).out).toContain('talos.disk: {"serial":"DATA-1"}');
  expect((await type(add)).out).toMatch(/still needs:\n {2}talos.disk.*\nIts disks:\n.*S64GNE0R800123\n.*DATA-1/);
  expect(readFileSync(lab.file, "utf8")).not.toContain(rack.env.LAB_BMC_PASSWORD);
  expect((await type(arms)).out).not.toContain("SN-WORKER-04");
  for (const line of [...commands("Choose its disk"), ...commands("Install it")]) {
    const { exit, out } = await type(line, ["y"]);
    expect(exit, out).toBe(0);
  }
  expect(rack.kube.ready("worker-04")).toBe(true);
  const running = await lab.lightsout.ports.talos.of("worker-04").configuration();
  expect(running.match(/10\.0\.20\.\d+|worker-0\d/g)?.toSorted()).toEqual(["10.0.20.14", "worker-04"]);
});

test("over IPMI, install lists the disks, and init then offers them", async () => {
  const { rack, type } = await site("ipmi");
  expect((await type(add)).out).toContain("lightsout install worker-04 lists its disks");
  expect((await type("lightsout install worker-04 --plan")).out).toContain("Start Talos in its memory");
  expect(rack.host("worker-04").count.on).toBe(0);
  await type("lightsout install worker-04");
  expect((await type("lightsout approve <run>", ["y"])).out).not.toContain("configuration");
  expect((await type("lightsout show <run> --follow")).out).toMatch(/Its disks: .*S64GNE0R800123.*DATA-1/);
  expect((await type(add, ["1"])).out).toMatch(/1\. \/dev\/nvme0n1.*Next: lightsout install worker-04/s);
  expect((await type("lightsout install worker-04 --plan")).exit).toBe(0);
});

test("install reports every missing setting and a duplicate address at once", async () => {
  const { edit, type } = await site("dell");
  await type("lightsout init --add 10.0.10.14 --name worker-04 --user lightsout --password-env LAB_BMC_PASSWORD");
  await edit((document) => document.setIn(["machines", 1, "talos"], { patches: ["./worker-01.yaml"] }));
  expect((await type("lightsout init --add 10.0.10.14 --like worker-01")).out).toContain("This BMC belongs to worker-04");
  const duplicate = { exit: 1, out: expect.stringContaining("10.0.20.11 is also an address of worker-01") };
  expect(await type("lightsout rebuild worker-04 --plan")).toEqual(duplicate);
  await edit((document) => {
    document.delete("netboot");
    document.set("talos", {});
  });
  const { out } = await type("lightsout install worker-04 --plan");
  expect(out.match(/\S+(?= is missing)/g)).toEqual([
    "address",
    "netboot",
    "talos.talosconfig",
    "talos.version",
    "talos.base",
    "talos.disk",
  ]);
  expect(out).toEqual(duplicate.out);
  expect(await type("lightsout config check")).toEqual(duplicate);
  expect(await type("lightsout init --add --like worker-01")).toEqual({ exit: 2, out: expect.stringContaining("one machine") });
});
