import { chmodSync, existsSync, rmSync, statSync, symlinkSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { createEmbeddedStore } from "#adapters/embedded/mod.ts";
import { read as readShipped } from "#test/docs/pages.ts";
import { createHost } from "./host.ts";

const unit = "/etc/systemd/system/lightsout.service";
const config = "/etc/lightsout/lightsout.yaml";
const machines = "machines: { desk-01: { bmc: { kind: none } } }\n";

type Site = ReturnType<typeof createHost>;

const openStore = ({ at }: Site) => createEmbeddedStore({ path: at("/site/lightsout.db"), site: "home", diskSpace: { reserve: 65_536 } });

test("the plan names every change and makes none, the installation makes the same, and a second one makes none", async () => {
  const site = createHost();
  await (await openStore(site)).close();
  for (const name of ["STOP", "unrelated"]) site.write(`/site/${name}`);
  const before = site.snapshot();
  const steps = [
    "Run useradd --system --user-group --home-dir /var/lib/lightsout --no-create-home --shell /usr/sbin/nologin lightsout",
    "Run install -d -g lightsout -m 0750 /etc/lightsout",
    "Record the setup folder in /etc/lightsout-setup.json",
    "Copy to /etc/lightsout: lightsout.yaml, secrets.env",
    "Copy to /var/lib/lightsout: STOP, lightsout.db",
    "Run chown -R lightsout:lightsout /var/lib/lightsout",
    `Write ${unit}, with ExecStart=/usr/bin/node /usr/lib/node_modules/lightsout/config/bin.js serve --config ${config}`,
    "Run systemctl daemon-reload",
    "Run systemctl enable lightsout",
    "Run systemctl restart lightsout",
  ];
  expect(await site.install("--plan")).toEqual({ exit: 0, text: expect.stringContaining(`${steps.join("\n")}\nNothing was changed`) });
  expect(site.snapshot()).toEqual(before);

  const url = "http://127.0.0.1:7480";
  expect(JSON.parse((await site.install("--json")).text)).toEqual({ steps, notes: [], config, planned: false, url });
  expect(site.read("/var/lib/lightsout/lightsout.db")).toBe(site.read("/site/lightsout.db"));
  expect(statSync(site.at(unit)).mode & 0o777).toBe(0o644);

  site.write("/site/lightsout.yaml", `site: home\ngrace: 1m\n${machines}`);
  rmSync(site.at("/var/lib/lightsout/STOP"));
  const installed = site.snapshot();
  const { exit, text } = await site.install();
  expect([exit, site.snapshot()]).toEqual([0, installed]);
  expect(text).toMatch(/^Note: \/site\/lightsout.yaml was not copied, because .* exists.*\n.*Nothing was changed$/);
});

test.each(["useradd", "install", "chown", "systemctl daemon-reload", "systemctl enable", "systemctl restart"])(
  "an installation that fails at %s is completed by the next",
  async (command) => {
    const site = createHost();
    await (await openStore(site)).close();
    site.systemd.fails = command;
    expect(await site.install()).toEqual({ exit: 1, text: expect.stringContaining("failed: no space left") });
    site.systemd.fails = "";
    expect((await site.install()).exit).toBe(0);
    expect([config, unit, "/var/lib/lightsout/lightsout.db"].filter((path) => !existsSync(site.at(path)))).toEqual([]);
    expect(site.commands.filter((one) => one.startsWith(command))).not.toEqual([]);
    expect(site.commands.at(-1)).toBe("systemctl restart lightsout");
  },
);

test("after an upgrade it replaces its own unit, and restarts a service that is older than the package", async () => {
  const site = createHost();
  await site.install();
  site.systemd.startedAt -= 60_000;
  expect((await site.install()).text).toMatch(/instead\nRun systemctl daemon-reload\nRun systemctl restart lightsout\n/);

  site.write("/usr/local/bin/node");
  Object.assign(site.host, { node: "/usr/local/bin/node" });
  for (const folder of ["/usr/local", "/usr/local/bin", "/usr/local/bin/node"]) chmodSync(site.at(folder), 0o755);
  expect((await site.install()).text).toMatch(/Write .*ExecStart=\/usr\/local\/bin\/node .*daemon-reload.*restart/s);
});

test.each([
  ["edited", (site: Site) => site.read(unit).replace("RestartSec=2", "RestartSec=9")],
  ["copied by hand", () => readShipped("deploy/systemd/lightsout.service")],
])("a unit that was %s is replaced only on request, and every earlier one is kept", async (_, edit) => {
  const site = createHost();
  await site.install();
  const [ours, theirs] = [site.read(unit), edit(site)];
  site.write(unit, theirs);
  site.write(`${unit}.old`, "earlier");
  const before = site.snapshot();
  expect(await site.install()).toEqual({ exit: 1, text: expect.stringContaining("--replace-unit") });
  expect(site.snapshot()).toEqual(before);
  expect((await site.install("--replace-unit")).exit).toBe(0);
  expect([unit, `${unit}.old`, `${unit}.old2`].map(site.read)).toEqual([ours, "earlier", theirs]);
});

const withPassword = (reference: string) => `defaults: { bmc: { kind: ipmi, user: u, password: "\${${reference}}" } }\n${machines}`;
const refusals: Record<string, [host: Parameters<typeof createHost>[0], prepare: (site: Site) => unknown]> = {
  "Only root can install the service": [{ isRoot: false }, () => undefined],
  "systemd is not running on this host": [{}, ({ at }) => rmSync(at("/run/systemd"), { recursive: true })],
  "needs systemd 247 or newer, but this host has 245": [{}, ({ systemd }) => Object.assign(systemd, { version: 245 })],
  "cannot start Node.js from /home/sam/.nvm/bin/node": [{ node: "/home/sam/.nvm/bin/node" }, () => undefined],
  "cannot start Lightsout from /root/.local/lightsout": [{ packageFolder: "/root/.local/lightsout/" }, () => undefined],
  "chmod -R a+rX /usr/lib/node_modules/lightsout/": [{}, ({ at }) => chmodSync(at("/usr/lib/node_modules/lightsout"), 0o700)],
  "chmod a+rX /usr/lib/node_modules": [{}, ({ at }) => chmodSync(at("/usr/lib/node_modules"), 0o750)],
  "systemctl unmask lightsout": [{}, ({ at }) => symlinkSync("/dev/null", at(unit))],
  "Create it with lightsout init": [{}, ({ at }) => rmSync(at("/site/lightsout.yaml"))],
  "sudo --preserve-env=BMC_PASSWORD": [{}, ({ write }) => write("/site/lightsout.yaml", withPassword("env:BMC_PASSWORD"))],
  "could not read /home/sam/password": [{}, ({ write }) => write("/site/lightsout.yaml", withPassword("file:/home/sam/password"))],
};

test.each(Object.keys(refusals))("it changes nothing and says: %s", async (message) => {
  const [host, prepare] = refusals[message];
  const site = createHost(host);
  prepare(site);
  const before = site.snapshot();
  expect(await site.install()).toEqual({ exit: 1, text: expect.stringContaining(message) });
  expect(site.snapshot()).toEqual(before);
});

test.each([
  ["127.0.0.1:7480", "lightsout status; "],
  ["127.0.0.1:9000", "lightsout status --url http://127.0.0.1:9000; "],
])("the next step reaches a service on %s", async (listen, command) => {
  const site = createHost();
  site.write("/site/lightsout.yaml", `http: { listen: "${listen}" }\n${machines}`);
  expect((await site.install()).text).toContain(command);
});

test.each([
  ["/bin/true", 0o750],
  ["/bin/true", 0o744],
  ["/bin", 0o700],
])("an outlet's program is refused if %s has the mode %i, unless the service's group may own it", async (path, mode) => {
  const site = createHost();
  site.write("/site/lightsout.yaml", "machines: { a: { mains: { kind: command, program: /bin/true } } }");
  site.write("/bin/true");
  for (const open of ["/bin", "/bin/true"]) chmodSync(site.at(open), 0o755);
  chmodSync(site.at(path), mode);
  expect(await site.install()).toEqual({ exit: 1, text: expect.stringMatching(`chmod a\\+rx ${path}$`) });
  expect(site.commands).toEqual([]);
  site.systemd.hasUser = true;
  expect((await site.install()).exit).toBe(0);
});

test("a store that is in use is not copied", async () => {
  const site = createHost();
  const store = await openStore(site);
  onTestFinished(() => store.close());
  expect(await site.install()).toEqual({ exit: 1, text: expect.stringContaining("Stop `lightsout serve`") });
  expect(site.commands).toEqual([]);
});

test("a store that the service has is kept, and a folder that it cannot write is named", async () => {
  const site = createHost();
  site.write("/site/lightsout.yaml", `snapshots: { to: /srv/snapshots }\n${machines}`);
  site.write("/site/lightsout.db", "trial");
  site.write("/site/lightsout.db-wal", "trial");
  site.write("/var/lib/lightsout/lightsout.db", "real");
  expect((await site.install()).text).toMatch(/cannot write the snapshot folder, \/srv\/snapshots.*\n.*were not copied: lightsout.db/);
  expect([site.read("/var/lib/lightsout/lightsout.db"), existsSync(site.at("/var/lib/lightsout/lightsout.db-wal"))]).toEqual([
    "real",
    false,
  ]);
});

test("any user can see the plan, and under sudo ~ is that user's home", async () => {
  expect((await createHost({ isRoot: false }).install("--plan")).exit).toBe(0);
  const site = createHost({ env: { SUDO_USER: "sam", HOME: "/nowhere" } });
  site.write("/site/lightsout.yaml", `cluster: { kubeconfig: ~/.kube/config }\n${machines}`);
  site.write("/home/sam/.kube/config", "of sam");
  await site.install();
  expect(site.read("/etc/lightsout/copied.kubeconfig")).toBe("of sam");
});

test("the unit names Node by its link, and quotes the paths for systemd", async () => {
  const site = createHost({ node: "/usr/bin/node-24.1", packageFolder: '/opt/a "b" 5% $c/' });
  symlinkSync("node-24.1", site.at("/usr/bin/node"));
  await site.install();
  expect(site.read(unit)).toContain('\nExecStart=/usr/bin/node "/opt/a \\"b\\" 5%% $$c/config/bin.js" serve --config');
});

test.each([
  ["crashes", "exited while it was starting"],
  ["hangs", "has not opened its port within 120 seconds"],
])("a service that %s fails the command, also the second time, with its log", async (fault, message) => {
  const site = createHost();
  Object.assign(site.systemd, { [fault]: true });
  for (const _ of [1, 2]) expect(await site.install()).toEqual({ exit: 1, text: expect.stringMatching(`the port is taken\n.*${message}`) });
});
