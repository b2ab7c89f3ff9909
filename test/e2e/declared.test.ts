import { readFileSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { createCli } from "#adapters/cli/mod.ts";
import { type ComposeOptions, compose } from "#config/wire/compose.ts";
import { steadyClock } from "#events/testing/mod.ts";
import { declaredSite, secrets } from "#test/config/declared.ts";
import { createHost } from "#test/lab/host.ts";
import { createTalosApi } from "#test/lab/talos-api.ts";
import { createTalosAuthority } from "#test/lab/talos-cert.ts";

/** Lightsout over a site whose machines nobody simulates, and its command line. */
async function running(
  more: Record<string, unknown> = {},
  { env, ...options }: Partial<ComposeOptions> & { env?: Readonly<Record<string, string>> } = {},
) {
  const site = await declaredSite(more, env);
  const told: string[] = [];
  const lightsout = await compose(site.config, {
    log: { fact: (_, fact) => told.push(JSON.stringify(fact)), note: (_, message) => told.push(message) },
    ...options,
  });
  onTestFinished(() => lightsout.close());
  const run = async (...argv: string[]) => {
    const lines: string[] = [];
    const say = (line: string) => void lines.push(line);
    const cli = createCli({
      out: say,
      err: say,
      env: { LIGHTSOUT_URL: lightsout.url },
      terminal: undefined,
      serve: async () => undefined,
      demo: async () => 0,
      doctor: async () => [],
      schema: async () => ({}),
      init: async () => ({ file: "lightsout.yaml", machines: [], left: [], observes: true, variables: [] }),
    });
    return { exit: await cli.run(argv), out: lines.join("\n") };
  };
  return { ...site, lightsout, run, told };
}

it("the declared configuration is shown, checked and booted, and contains no secret, not even for the armed machine", async () => {
  const { folder, lightsout, run, told } = await running();
  const answers = [
    await run("config", "check"),
    await run("config", "show", "cp-01"),
    await run("config", "show", "gpu-01", "--json"),
    await run("config", "show", "desk-01"),
    await run("config", "diff", "gpu-01"),
    await run("arms"),
    await run("snapshots"),
    await run("dnsmasq"),
  ];
  expect(answers.map(({ exit }) => exit)).toEqual([0, 0, 0, 1, 1, 0, 1, 1]);
  expect(answers[0]?.out).toMatch(/^cp-01: no known problems\ngpu-01: no known problems\ndesk-01.*Disk names can change/s);
  expect(answers[0]?.out).not.toContain("Not checked");
  expect(answers[3]?.out).toContain("The schematic of desk-01 is not declared");
  expect(answers[4]?.out).toContain("Set talos.talosconfig in lightsout.yaml");
  expect(answers[6]?.out).toContain("Set snapshots.to in lightsout.yaml");
  expect(answers[7]?.out).toContain("Set netboot.url and netboot.dnsmasq: { interface, subnet } in lightsout.yaml");

  const { netboot } = lightsout.ports;
  const profile = await netboot.prepare("gpu-01", { wipe: false });
  await netboot.arms.arm("gpu-01", { run: "run-1", profile, within: "1h" });
  const script = await (await fetch(`${lightsout.bootUrl}/ipxe?mac=3c-ec-ef-00-00-02`)).text();
  const given = await (await fetch(/talos\.config=(\S+)/.exec(script)?.[1] ?? "")).text();
  expect(given).toContain("kind: NetworkDefaultActionConfig");
  answers.push({ exit: 0, out: `${script}${given}` }, await run("arms"), await run("disarm", "gpu-01"));
  expect(answers.at(-2)?.out).toContain("talos-started  at 127.0.0.1");
  expect(answers.at(-1)?.out).toBe("gpu-01 boots from disk: network boot is disabled");

  await lightsout.close();
  const seen = [...told, ...answers.map(({ out }) => out), readFileSync(`${folder}/test.db`, "latin1")].join("\n");
  expect(secrets.filter((secret) => seen.includes(secret))).toEqual([]);
});

it("a rollout of an unknown pool is refused, and the error suggests the nearest name", async () => {
  const { run } = await running();
  expect(await run("upgrade", "--pool", "gup")).toMatchObject({
    exit: 1,
    out: expect.stringMatching(/there is no pool gup\n {2}Did you mean gpu/),
  });
});

it("the difference between a running machine and its declaration is shown without secrets", async () => {
  const clock = steadyClock(20);
  const authority = createTalosAuthority();
  const box = await createTalosApi({ host: createHost({ name: "gpu-01", clock, gpus: 0, bootMs: 3000 }), clock, authority });
  onTestFinished(() => box.close());
  const { lightsout, run, told } = await running(
    {},
    { talosconfigText: authority.talosconfig(["os:admin"]), osAddress: () => ({ host: "127.0.0.1", talosPort: box.port }) },
  );
  const { text } = await lightsout.ports.configs.render("gpu-01");
  box.os.config = text;
  expect(await run("config", "diff", "gpu-01")).toEqual({ exit: 0, out: "gpu-01 runs its declared configuration" });
  box.os.config = text.replace("abcdef.0123456789abcdef", "fedcba.0123456789abcdef").replace("262144", "65530");
  const different = await run("config", "diff", "gpu-01");
  expect(different).toEqual({
    exit: 1,
    out: 'machine.token: declared (hidden), running (hidden)\nmachine.sysctls.vm.max_map_count: declared "262144", running "65530"',
  });
  expect(told.join("\n")).not.toContain("0123456789abcdef");
});

it("the log and the answers contain nothing from a talosconfig", async () => {
  const talosconfig = createTalosAuthority().talosconfig(["os:admin"]);
  const keys = [...talosconfig.matchAll(/(?:crt|key): (\S+)/g)].map(([, key = ""]) => key);
  const { run, told } = await running({}, { talosconfigText: talosconfig });
  const { exit, out } = await run("config", "diff", "gpu-01");
  expect([exit, out]).toEqual([1, expect.stringContaining("its address is not known")]);
  expect(keys.length).toBeGreaterThan(1);
  expect(keys.filter((key) => `${out}${told.join("\n")}`.includes(key))).toEqual([]);
});

it("snapshots are stored in the configured place, and the keys of the bucket are never shown", async () => {
  const folder = await running({ snapshots: { to: "./etcd" } });
  expect(await folder.run("snapshots")).toEqual({ exit: 0, out: "No snapshots" });
  const s3 = { endpoint: "http://127.0.0.1:9", bucket: "etcd", accessKey: "GK1", secretKey: `\${env:S3}` };
  const bucket = await running({ snapshots: { to: { s3 } } }, { env: { S3: "s3-s3cret-s3cret" } });
  const { exit, out } = await bucket.run("snapshots");
  expect([exit, out]).toEqual([1, expect.stringContaining("127.0.0.1:9")]);
  expect(`${out}${bucket.told.join("")}`).not.toContain("s3-s3cret");
});
