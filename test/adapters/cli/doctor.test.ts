import { expect, test } from "vitest";
import type { Check, InitOptions, InitResult } from "#adapters/cli/mod.ts";
import { createRig } from "./rig.ts";

const checks: readonly Check[] = [
  { subject: "store", name: "place", result: "ok", seen: "/var/lib/lightsout.db" },
  { subject: "gpu-01", name: "BMC", result: "ok", seen: "power On" },
  { subject: "store", name: "sync", result: "warning", seen: "not told", todo: "sync_interval: always" },
];
const failing: Check = { subject: "gpu-01", name: "identity", result: "failure", seen: "another\nmachine", todo: "Correct it" };

test("doctor groups its findings by subject, and says what to do", async () => {
  const configs: string[] = [];
  const doctor = async ({ config }: { config: string }) => {
    configs.push(config);
    return [...checks, failing];
  };
  const { run } = await createRig({ hooks: { doctor } });
  const { exit, out } = await run("doctor", "--config", "other.yaml");
  expect(configs).toEqual(["other.yaml"]);
  expect(out.split("\n")).toEqual([
    "store",
    "  ✔ location: /var/lib/lightsout.db",
    "  ! sync: not told",
    "      → sync_interval: always",
    "gpu-01",
    "  ✔ BMC: power On",
    "  ✘ identity: another machine",
    "      → Correct it",
    "",
    "2 ok, 1 warning, 1 failure",
  ]);
  expect(exit).toBe(1);
});

test("doctor ends with 0 if there are only warnings, and prints one document with --json", async () => {
  const { run } = await createRig({ hooks: { doctor: async () => checks } });
  const { exit, out } = await run("doctor", "--json");
  expect(JSON.parse(out)).toEqual({ ok: true, checks });
  expect(exit).toBe(0);
});

const made: InitResult = {
  file: "rack.yaml",
  machines: [
    {
      name: "gpu-01",
      kind: "redfish",
      address: "10.0.0.11",
      serial: "7V53JN2",
      model: "R740",
      power: "On",
      macs: [],
      notes: ["its uuid is a placeholder"],
    },
  ],
  left: [],
  observes: true,
  variables: ["BMC_PASSWORD"],
};

/** What `init` was asked for, and what it printed. */
async function initWith(argv: readonly string[], answers?: readonly string[]) {
  const asked: InitOptions[] = [];
  const init = async (one: InitOptions) => {
    asked.push(one);
    one.say("10.0.0.11 speaks Redfish");
    return made;
  };
  const { run } = await createRig({ hooks: { init }, ...(answers && { answers }) });
  return { asked, ...(await run("init", ...argv)) };
}

test("init passes on its options, and says what to do next", async () => {
  const flags = "10.0.0.11 --user lightsout --password-env BMC_PASSWORD --name gpu-01 --port 8443 --out rack.yaml --add".split(" ");
  const { asked, exit, out } = await initWith(flags, []);
  const wanted = {
    addresses: ["10.0.0.11"],
    user: "lightsout",
    passwordEnv: "BMC_PASSWORD",
    name: "gpu-01",
    port: 8443,
    out: "rack.yaml",
    add: true,
    legacy: false,
  };
  expect(asked).toMatchObject([wanted]);
  expect(asked[0]?.terminal).toBeDefined();
  expect(out.split("\n")).toEqual([
    "10.0.0.11 speaks Redfish",
    "gpu-01: R740, power On",
    "  uuid (none usable), serial 7V53JN2",
    "  ! its uuid is a placeholder",
    "✔ rack.yaml was written, with trust observe: Lightsout only reports what it would do",
    "  Set this where you start Lightsout: export BMC_PASSWORD=…",
    "  Next: lightsout serve --config rack.yaml",
    "Once Lightsout is running, turn on automatic recovery for one machine:",
    "  lightsout trust <machine> auto",
    "  lightsout drill <machine>",
    "  lightsout approve <machine>",
  ]);
  expect(exit).toBe(0);
});

test("init --json does not ask, and prints one document", async () => {
  const { asked, out } = await initWith(["10.0.0.11", "--json"], ["never asked"]);
  expect(asked).toMatchObject([{ terminal: undefined, out: "lightsout.yaml", add: false }]);
  expect(JSON.parse(out)).toEqual(made);
});

test.each([
  [["10.0.0.11", "10.0.0.12", "--name", "gpu-01"], "--name is for one machine"],
  [["10.0.0.11", "10.0.0.12", "--pin", "ab"], "--pin is for one machine"],
  [["--scan", "10.0.0.0/24", "--name", "gpu-01"], "--name is for one machine"],
  [["10.0.0.11", "--scan", "10.0.0.0/24"], "--scan takes no addresses"],
  [["10.0.0.11", "--port", "http"], '"http" is not a port'],
  [["10.0.0.11", "--port", "70000"], '"70000" is not a port'],
])("init %j is a usage error", async (argv, said) => {
  const { asked, err, exit } = await initWith(argv);
  expect(err).toContain(said);
  expect([exit, asked.length]).toEqual([2, 0]);
});

test("init names the password file, and does not promise observe for a site that may have other trust", async () => {
  const install = { machine: "gpu-01", set: {}, files: [], missing: [], disks: [], trust: "observe" };
  const init = async () => ({ ...made, existed: true as const, secretFiles: ["/site/bmc-password"], install });
  const { out } = await (await createRig({ hooks: { init } })).run("init", "--add", "10.0.0.11", "--like", "gpu-00");
  expect(out).toContain("/site/bmc-password was written");
  expect(out).toContain("trust that you have set for its pool takes precedence. To see which applies: lightsout why gpu-01");
  expect(out).not.toContain("only reports");
});
