import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { stringify } from "yaml";
import { talhelperSection } from "#adapters/cli/imported/talhelper.ts";
import { importTalhelper } from "#adapters/machineconfig/mod.ts";
import { parseConfig } from "#config/load.ts";
import { createRig } from "./rig.ts";

describe("what is sent", () => {
  it.each<[string, string, unknown]>([
    ["rebuild r740-01", "rebuild-requested", { machine: "r740-01" }],
    ["rebuild r740-01 --reason disk --confirm r740-01", "rebuild-requested", { machine: "r740-01", reason: "disk", confirm: "r740-01" }],
    ["install r740-01 --confirm r740-01", "install-requested", { machine: "r740-01", confirm: "r740-01" }],
    ["upgrade r740-01", "upgrade-requested", { machine: "r740-01" }],
    ["upgrade r740-01 --to 1.13.9 --cold", "upgrade-requested", { machine: "r740-01", version: "v1.13.9", cold: true }],
    ["upgrade --pool gpu --to v1.14.0", "rollout-requested", { pool: "gpu", version: "v1.14.0" }],
    ["upgrade r740-01 cp-01 --rollout", "rollout-requested", { machines: ["r740-01", "cp-01"] }],
    ["upgrade --all --reason spring", "rollout-requested", { reason: "spring" }],
    ["config apply r740-01 cp-01 --reboot", "config-rollout-requested", { machines: ["r740-01", "cp-01"], reboot: true }],
    ["config apply --pool gpu", "config-rollout-requested", { pool: "gpu" }],
    ["kubernetes-upgrade --to v1.36.3", "kubernetes-upgrade-requested", { version: "v1.36.3" }],
    ["bootstrap", "bootstrap-requested", {}],
    ["cold-start --reason blackout", "cold-start-requested", { reason: "blackout" }],
    ["snapshot", "etcd-snapshot-requested", {}],
    ["restore --machine r740-01 --snapshot lab-1.db", "etcd-restore-requested", { machine: "r740-01", snapshot: "lab-1.db" }],
    ["drift", "drift-check-requested", {}],
    ["drift r740-01", "drift-check-requested", { machine: "r740-01" }],
    ["drift r740-01 cp-01", "drift-check-requested", { machines: ["r740-01", "cp-01"] }],
    ["drift --pool gpu --rack a", "drift-check-requested", { pool: "gpu", rack: "a" }],
  ])("%s sends %s, and with --plan nothing", async (line, type, data) => {
    const { run, operator } = await createRig();
    operator.starts("run-1");
    expect(await run(...line.split(" "))).toMatchObject({ exit: 0, err: "", out: expect.stringContaining("show run-1 --follow") });
    expect(operator.accepted).toMatchObject([{ type, data, origin: "operator", actor: "local" }]);
    expect(operator.accepted[0]?.data).toEqual(data);
    expect(await run(...line.split(" "), "--plan")).toMatchObject({ exit: 1, out: expect.stringContaining("It would stop") });
    expect([operator.accepted.length, operator.planned.at(-1)?.data]).toEqual([1, data]);
  });

  it.each([
    [
      "rebuild r740-01",
      /shows the disk's serial and asks for approval before wiping it, unless the machine is declared disposable\. It then waits for: lightsout approve run-1$/,
    ],
    [
      "install r740-01",
      /asks for approval before writing to the disk, unless the machine is declared disposable\. It then waits for: lightsout approve run-1$/,
    ],
    ["bootstrap", /lists every disk that it would write to, and asks for approval first\. It then waits for: lightsout approve run-1$/],
    [
      "restore --machine r740-01 --snapshot lab-1.db",
      /shows the snapshot's age, and asks for approval first\. Everything written since the snapshot will be lost/,
    ],
  ])("%s says what it will ask before it does anything", async (line, asks) => {
    const { run, operator } = await createRig();
    operator.starts("run-1");
    expect((await run(...line.split(" "))).out).toMatch(asks);
    expect(JSON.parse((await run(...line.split(" "), "--json")).out)).toMatchObject({ runs: ["run-1"] });
  });

  it.each([
    ["upgrade", "Use exactly one of: machine names, --rack <rack>, --pool <pool> or --all"],
    ["upgrade r740-01 --all", "Use exactly one of"],
    ["upgrade --pool gpu --all", "Use exactly one of"],
    ["upgrade --pool gpu --confirm r740-01", "--confirm is for one machine"],
    ["upgrade r740-01 --to 1.13", '"1.13" is not a version'],
    ["config apply", "Use exactly one of: machine names, --pool <pool> or --all"],
    ["kubernetes-upgrade", "--to"],
    ["kubernetes-upgrade --to latest", '"latest" is not a version'],
    ["restore --machine r740-01", "--snapshot"],
    ["rebuild", "machine"],
    ["drift --reason x", "--reason"],
  ])("%s is refused, and nothing is sent", async (line, words) => {
    const { run, operator } = await createRig();
    expect(await run(...line.split(" "))).toMatchObject({ exit: 2, err: expect.stringContaining(words) });
    expect(operator.accepted).toEqual([]);
  });

  it("an unknown machine is refused with the nearest known name", async () => {
    const { run } = await createRig();
    expect(await run("rebuild", "r740-02")).toMatchObject({ exit: 1, err: expect.stringContaining("Did you mean r740-01?") });
  });
});

describe("config", () => {
  it("check lists the problems with their fixes, and fails if there are any", async () => {
    const { run, operator } = await createRig();
    expect(await run("config", "check")).toEqual({ exit: 0, err: "", out: "r740-01: no known problems" });
    operator.set({
      problems: [{ code: "disk-by-name", level: "warning", path: "machine.install.disk", message: "names change", fix: "By serial" }],
    });
    expect((await run("config", "check", "r740-01")).exit).toBe(0);
    operator.set({
      problems: [{ code: "unreadable", level: "error", path: "", message: "./base.yaml does not exist", fix: "Correct the path" }],
    });
    const { exit, out } = await run("config", "check");
    expect([exit, out.split("\n")]).toEqual([1, ["r740-01:", "  error  ./base.yaml does not exist", "         Correct the path"]]);
    expect(JSON.parse((await run("config", "check", "--json")).out)).toMatchObject({ machines: [{ machine: "r740-01" }] });
    operator.set({ refused: "lightsout.yaml can be changed by every user of this host\n    → chmod o-w lightsout.yaml" });
    expect(await run("config", "check")).toMatchObject({
      exit: 1,
      out: expect.stringMatching(
        /^The newest lightsout.yaml is not in use:\n {2}lightsout.yaml can be changed .*\n.*chmod o-w lightsout.yaml\n/,
      ),
    });
  });

  it("accept accepts only the file that waits for it", async () => {
    const { run, operator } = await createRig();
    expect(await run("config", "accept", "3f9c2a77b1d0")).toMatchObject({
      exit: 1,
      err: expect.stringContaining("lightsout config check"),
    });
    operator.set({ unaccepted: "3f9c2a77b1d0" });
    expect(await run("config", "accept", "0123456789ab")).toMatchObject({
      exit: 1,
      err: expect.stringContaining("The newest is 3f9c2a77b1d0"),
    });
    expect(operator.accepted).toEqual([]);
    expect(await run("config", "accept", "3f9c2a77b1d0")).toMatchObject({ exit: 0, out: expect.stringMatching(/^Accepted/) });
    expect(operator.accepted).toMatchObject([{ type: "inventory-accepted", data: { id: "3f9c2a77b1d0" }, origin: "operator" }]);
  });

  it("check says so if nothing is declared", async () => {
    const { run, operator } = await createRig();
    operator.configs.problems = async () => [];
    expect(await run("config", "check")).toMatchObject({ exit: 0, out: expect.stringContaining("add talos to lightsout.yaml") });
  });

  it("diff prints a line for each difference, and its exit code shows whether there is one", async () => {
    const { run, operator } = await createRig();
    expect(await run("config", "diff", "r740-01")).toMatchObject({ exit: 0, out: "r740-01 runs its declared configuration" });
    operator.set({ differences: ["machine.type: declared a, running b", "OOMConfig: not declared, running {}"] });
    expect(await run("config", "diff", "r740-01")).toMatchObject({
      exit: 1,
      out: "machine.type: declared a, running b\nOOMConfig: not declared, running {}",
    });
  });

  it("show prints the configuration as YAML", async () => {
    const { run } = await createRig();
    expect(await run("config", "show", "r740-01")).toMatchObject({ exit: 0, out: "machine:\n    type: worker\n    token: (hidden)" });
  });
});

describe("netboot", () => {
  const arm = {
    machine: "r740-01",
    run: "run-1",
    state: "armed",
    boots: "abc/v1.13.9/kernel-amd64",
    expires: "2026-01-01T01:00:00.000Z",
    evidence: [{ stage: "script-fetched", at: "2026-01-01T00:00:00.000Z", detail: "to install" }],
    refused: [{ address: "10.0.0.66", at: "2026-01-01T00:00:01.000Z", why: "its network card is another one" }],
  } as const;

  it("arms lists the permissions and how they were used", async () => {
    const { run, operator } = await createRig();
    expect((await run("arms")).out).toBe("Network boot has never been enabled: all machines boot from disk");
    operator.set({ arm });
    expect((await run("arms")).out).toMatchInlineSnapshot(`
      "r740-01  armed  run run-1, until 2026-01-01 01:00:00, abc/v1.13.9/kernel-amd64
        2026-01-01 00:00:00  script-fetched  to install
        2026-01-01 00:00:01  refused  10.0.0.66: its network card is another one"
    `);
    expect(JSON.parse((await run("arms", "--json")).out)).toEqual({ arms: [arm] });
  });

  it("disarm says what applies afterwards", async () => {
    const { run, operator } = await createRig();
    expect((await run("disarm", "r740-01")).out).toBe("Network boot has never been enabled for r740-01");
    operator.set({ arm });
    expect((await run("disarm", "r740-01", "--reason", "wrong disk")).out).toBe("r740-01 boots from disk: network boot is disabled");
    expect((await operator.netboot.arms())[0]).toMatchObject({ state: "disarmed", evidence: [{}, { detail: "local: wrong disk" }] });
    operator.set({ arm: { ...arm, state: "consumed" } });
    expect((await run("disarm", "r740-01")).out).toBe("r740-01 has already used its permission (run run-1): there is nothing to revoke");
    expect((await run("disarm", "r740-02")).exit).toBe(1);
  });

  it("dnsmasq prints the file unchanged", async () => {
    const { run } = await createRig();
    expect(await run("dnsmasq")).toEqual({ exit: 0, err: "", out: "port=0\ninterface=eth0" });
  });
});

it("snapshots are listed by the name that restore takes", async () => {
  const { run, operator } = await createRig();
  expect((await run("snapshots")).out).toMatchInlineSnapshot(`
    "NAME      TAKEN                BYTES  WHERE
    lab-1.db  2026-01-01 00:00:00  4096   /srv/etcd/lab-1.db"
  `);
  operator.snapshots = async () => [];
  expect((await run("snapshots")).out).toBe("No snapshots");
});

describe("import talhelper", () => {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-import-"));
  afterAll(() => rmSync(folder, { recursive: true }));
  const talconfig = (content: object) => {
    const file = join(folder, "talconfig.yaml");
    writeFileSync(file, stringify(content));
    return file;
  };
  const cluster = {
    clusterName: "home",
    endpoint: "https://10.0.10.10:6443",
    talosVersion: "v1.13.9",
    kubernetesVersion: "v1.36.3",
    nodes: [
      {
        hostname: "cp-01",
        ipAddress: "10.0.10.11",
        controlPlane: true,
        installDiskSelector: { serial: "S6B0NL0T123456" },
        networkInterfaces: [{ deviceSelector: { hardwareAddr: "3C:EC:EF:12:34:56" } }],
        schematic: { customization: { systemExtensions: { officialExtensions: ["siderolabs/gvisor"] } } },
        nodeLabels: { rack: "r1" },
        patches: ["machine: {sysctls: {a: '1'}}"],
      },
      { hostname: "gpu-01", ipAddress: "10.0.10.21/24", installDisk: "/dev/sda", nodeTaints: { gpu: ":NoSchedule" } },
    ],
  };

  it("prints a valid section for lightsout.yaml, and what a person must add", async () => {
    const { run } = await createRig();
    const { err, exit, out } = await run("import", "talhelper", talconfig(cluster));
    expect(exit).toBe(0);
    expect(out.replaceAll(folder, "FOLDER")).toMatchInlineSnapshot(`
      "talos:
        talosconfig: FOLDER/clusterconfig/talosconfig
        context: home
        version: v1.13.9
        kubernetes: v1.36.3
      machines:
        cp-01:
          role: control-plane
          macs:
            - 3c:ec:ef:12:34:56
          address: 10.0.10.11
          talos:
            config: FOLDER/clusterconfig/home-cp-01.yaml
            schematic: d9ff89777e246792e7642abd3220a616afb4e49822382e4213a2e528ab826fe5
            extensions:
              - siderolabs/gvisor
            disk:
              serial: S6B0NL0T123456
            labels:
              rack: r1
        gpu-01:
          role: worker
          address: 10.0.10.21
          talos:
            config: FOLDER/clusterconfig/home-gpu-01.yaml
            schematic: 376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba
            taints:
              gpu: :NoSchedule"
    `);
    expect(err.replaceAll(folder, "FOLDER")).toMatchInlineSnapshot(`
      "# Keys of the cluster that are not carried over, and apply only through the files that talhelper generates: endpoint
      # Keys of cp-01 that are not carried over, and apply only through the files that talhelper generates: networkInterfaces, patches
      # Keys of gpu-01 that are not carried over, and apply only through the files that talhelper generates: installDisk
      # Run talhelper genconfig again after each change: machines are installed from FOLDER/clusterconfig
      # gpu-01: set talos.disk to the serial or wwid of its disk (talosctl get disks -o yaml)
      # talhelper does not store bmc, uuid or serial, and often lacks macs. Add this section to lightsout.yaml, then run: lightsout init --add"
    `);
    const { machines } = parseConfig(out, { file: "lightsout.yaml", folder, env: {} });
    expect(machines.map(({ name, role, talos }) => [name, role, talos?.version, talos?.schematic?.extensions, talos?.disk])).toEqual([
      ["cp-01", "control-plane", "v1.13.9", ["siderolabs/gvisor"], { serial: "S6B0NL0T123456" }],
      ["gpu-01", "worker", "v1.13.9", undefined, undefined],
    ]);
  });

  it("takes versions from talenv.yaml, and the schematic and Secure Boot from talosImageURL", async () => {
    const { run } = await createRig();
    const id = "ab".repeat(32);
    const controlPlane = { talosImageURL: `factory.talos.dev/installer-secureboot/${id}`, machineSpec: { arch: "arm64" } };
    const worker = { nodeLabels: { image: "{{ .MachineConfig.MachineInstall.InstallImage }}" } };
    writeFileSync(join(folder, "talenv.yaml"), "talosVersion: v1.12.6\nname: ENC[AES256_GCM,data:a]\n");
    const file = talconfig({ ...cluster, talosVersion: `\${talosVersion}`, controlPlane, worker });
    const { machines } = parseConfig((await run("import", "talhelper", file)).out, { file: "lightsout.yaml", folder, env: {} });
    expect(machines[0]?.talos).toMatchObject({ version: "v1.12.6", schematic: { id }, secureBoot: true, arch: "arm64" });
    expect((await run("import", "talhelper", talconfig({ ...cluster, clusterName: `\${name}` }))).err).toContain("{name} comes from the");
  });

  it("reads the patches and the encrypted variables beside the file", async () => {
    const { run } = await createRig();
    writeFileSync(join(folder, "talenv.sops.yaml"), "DISK: ENC[AES256_GCM,data:a]\nsops:\n  version: 3.9.0\n");
    writeFileSync(join(folder, "own.yaml"), "machine: {install: {image: ghcr.io/me/installer:v1.13.9}}");
    const nodes = [{ hostname: "a", ipAddress: "10.0.0.1", installDiskSelector: { serial: `\${DISK:-S1}` } }];
    const { err, out } = await run("import", "talhelper", talconfig({ ...cluster, nodes, patches: ["own.yaml", "@./gone.yaml"] }));
    expect(out).toContain("installer: ghcr.io/me/installer:{version}");
    expect(out).not.toContain("disk");
    expect(err).toMatch(/DISK.*sops exec-env.*\n.*gone.yaml.*If that patch sets the installer/);
  });

  it("writes paths relative to the folder of talconfig.yaml", () => {
    const { section } = talhelperSection(importTalhelper(stringify(cluster)), "talhelper");
    expect(section.talos.talosconfig).toBe("./talhelper/clusterconfig/talosconfig");
    expect(talhelperSection(importTalhelper(stringify(cluster)), ".").section.talos.talosconfig).toBe("./clusterconfig/talosconfig");
  });

  it("keeps its notes in the document with --json", async () => {
    const { run } = await createRig();
    const { err, out } = await run("import", "talhelper", talconfig(cluster), "--json");
    expect(err).toBe("");
    expect(JSON.parse(out)).toMatchObject({ section: { machines: { "gpu-01": { role: "worker" } } }, notes: expect.any(Array) });
  });

  it.each([
    [[join("/nonexistent", "talconfig.yaml")], 1, "cannot be read (ENOENT)"],
    [[], 2, "file"],
  ])("fails for %j and says why", async (given, exit, words) => {
    const { run } = await createRig();
    expect(await run("import", "talhelper", ...given)).toMatchObject({ exit, out: "", err: expect.stringContaining(words) });
  });

  it("reports a file that is not a talconfig.yaml", async () => {
    const { run } = await createRig();
    expect(await run("import", "talhelper", talconfig({ a: 1 }))).toMatchObject({
      exit: 1,
      err: expect.stringContaining("not a talconfig.yaml"),
    });
  });
});
