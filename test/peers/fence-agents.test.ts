// @module-tag peer

import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { describe, expect, onTestFinished, test } from "vitest";
import { systemClock } from "#events";
import { writeProgram } from "#test/adapters/power/scripts.ts";
import { mainsPermit, openOutlet, outletContract, outletSecret, secretReference, showsSecret } from "#test/contracts/outlet.ts";
import { failure } from "#test/contracts/power/rig.ts";
import { shellBlocks } from "#test/docs/pages.ts";
import { createHost } from "#test/lab/host.ts";
import { createRedfishBmc } from "#test/lab/redfish-bmc.ts";
import { startWebService } from "#test/lab/web-service.ts";
import { inBootedHost } from "./booted-host.ts";
import { startIpmiSim } from "./ipmi-sim.ts";
import { peer } from "./peer.ts";

const [dummy, ipmilan, ifmib, ovh, apc, redfish] = ["dummy", "ipmilan", "ifmib", "ovh", "apc_snmp", "redfish"].map((name) =>
  peer(`fence_${name}`, "fence-agents"),
);
const [ipmiSim, ipmitool, curl] = [peer("ipmi_sim", "openipmi"), peer("ipmitool"), peer("curl")];
const nspawn = peer("systemd-nspawn", "systemd-container");

const open = (keys: object) => openOutlet({ kind: "command", ...keys }, { timeoutMs: 60_000 });
const [guideScript = ""] = shellBlocks("docs/how-to/power-methods.md", "Any other switch");

describe.skipIf(!dummy)("fence_dummy", () => {
  function start(state: string, options: object = {}) {
    const file = writeProgram("").at("prise électrique");
    writeFileSync(file, state);
    return { outlet: open({ program: dummy, options: { status_file: file, ...options } }), stored: () => readFileSync(file, "utf8") };
  }

  test("is read and switched", async () => {
    const { outlet, stored } = start("on");
    expect(await outlet.off(mainsPermit("mains-off"))).toEqual({ did: "sent", answer: "Success: Powered OFF" });
    expect([stored(), await outlet.state()]).toEqual(["off", { state: "off", raw: "Status: OFF" }]);
    expect((await outlet.off(mainsPermit("mains-off"))).did).toBe("already");
    expect([await outlet.on(mainsPermit("mains-on")), stored()]).toEqual([{ did: "sent", answer: "Success: Powered ON" }, "on"]);
    expect(await outlet.mistakes()).toEqual([]);
  });

  test("repeats a misspelled option with its secret, which is hidden, and doctor finds the option", async () => {
    const { outlet } = start("neither", { power_wiat: secretReference });
    const error = await failure(outlet.state());
    expect([String(error), showsSecret(error)]).toEqual([
      expect.stringMatching(/power_wiat=‹secret.*Unable to obtain correct plug status/),
      false,
    ]);
    expect(await outlet.mistakes()).toEqual([expect.objectContaining({ key: "options.power_wiat", fix: "Did you mean power_wait?" })]);
  });
});

describe.skipIf(!ipmilan || !ipmiSim || !ipmitool)("fence_ipmilan in front of ipmi_sim", () => {
  const options = { lanplus: true, cipher: 3, power_wait: 0 };
  const keysAt = (port: number, password: string) => ({
    kind: "command",
    program: ipmilan,
    address: "127.0.0.1",
    port,
    user: "admin",
    password,
  });
  async function start(more: Parameters<typeof startIpmiSim>[1] = {}) {
    const sim = await startIpmiSim(ipmiSim ?? "", { password: outletSecret, ...more });
    onTestFinished(() => sim.stop());
    return sim;
  }

  outletContract("fence_ipmilan", async () => {
    const sims = [await start(), await start()];
    // A BMC without a machine stands for an outlet that does not exist.
    const empty = await start({ chassis: () => "#!/bin/sh\nexit 1\n" });
    return {
      id: undefined,
      timeoutMs: 60_000,
      keys: (index, password) => ({ ...keysAt((sims[index] ?? empty).port, password), options }),
      orders: () => sims.map((sim) => sim.log().map((line) => line === "power 1")),
    };
  });

  test("sends a power-on that has no effect only once", async () => {
    const sim = await start({
      chassis: (folder) => `#!/bin/sh\nif [ $2 = get ]; then echo power:0; else echo $3 $4 >> ${folder}/log; fi\n`,
    });
    const outlet = open({ ...keysAt(sim.port, secretReference), options: { ...options, power_timeout: 5, stonith_status_sleep: 0 } });
    expect(await failure(outlet.on(mainsPermit("mains-on")))).toMatchObject({
      effect: "unknown",
      message: expect.stringContaining("Timed out"),
    });
    expect(sim.log()).toEqual(["power 1"]);
  });

  test("has every key that it is given, except plug", async () => {
    const outlet = open({ ...keysAt((await start()).port, secretReference), plug: 1, options });
    expect((await outlet.mistakes()).map(({ key }) => key)).toEqual(["plug"]);
  });
});

test.skipIf(!redfish)("with ssl_insecure: false, fence_redfish sends no password to a device with an untrusted certificate", async () => {
  const [clock, login] = [systemClock, { user: "root", password: outletSecret }];
  const bmc = await createRedfishBmc({ host: createHost({ name: "w1", clock }), clock, personality: "dell", ...login });
  onTestFinished(() => bmc.close());
  const keys = { program: redfish, address: "127.0.0.1", port: bmc.port, user: "root", password: secretReference };
  await expect(open({ ...keys, options: { ssl_insecure: false } }).state()).rejects.toThrow(/SSL|certificate|HTTPSConnectionPool/i);
});

// Only their metadata is read, for which they get no address.
test.skipIf(!dummy).for([
  ["a fabric agent", ifmib, {}, ["the agent cuts storage or network, not power"]],
  ["an agent without status", ovh, {}, ["the agent has no action status"]],
  ["the agent of the guide", apc, { address: "127.0.0.1", plug: 3, options: { community: secretReference } }, []],
] as const)("doctor judges %s under another name", async ([, agent, keys, expected]) => {
  const program = writeProgram("").at("renamed");
  symlinkSync(agent ?? "", program);
  expect((await open({ program, ...keys }).mistakes()).map(({ message }) => message)).toEqual(expected);
});

describe.skipIf(!curl)("the script of the guide", () => {
  outletContract("with curl", async () => {
    const orders: boolean[][] = [[], []];
    const web = await startWebService(({ headers, method, url }) => {
      if (headers.authorization !== `Basic ${btoa(`admin:${outletSecret}`)}`) return [401];
      const [, index, action] = /^\/switch\/relay_(\d)(?:\/turn_(on|off))?$/.exec(url.pathname) ?? [];
      const own = orders[Number(index)];
      if (!own || method !== (action ? "POST" : "GET")) return [404];
      if (action) own.push(action === "on");
      return action ? [200] : [200, { id: `switch-relay_${index}`, state: (own.at(-1) ?? true) ? "ON" : "OFF" }];
    });
    onTestFinished(() => web.close());
    const device = { kind: "command", program: writeProgram(guideScript).program, address: "127.0.0.1", port: new URL(web.url).port };
    return {
      id: undefined,
      orders: () => orders,
      keys: (index, password) => ({ ...device, plug: `relay_${index}`, user: "admin", password }),
    };
  });
});

const boots = async (): Promise<boolean> =>
  nspawn !== undefined &&
  (await inBootedHost(nspawn, "true").then(
    () => true,
    () => false,
  ));

test.skipIf(!dummy || !curl)("an agent and the guide's script run in the sandbox of the systemd unit", async ({ skip }) => {
  if (!(await boots())) skip("systemd-nspawn cannot boot here");
  const script = `useradd --system lightsout; mkdir -p /etc/lightsout; cd /etc/lightsout
cat > esphome-plug <<'END'\n${guideScript}END
install -m 755 esphome-plug /usr/local/sbin/
cat > probe.ts <<'END'
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { runProgram } from "/opt/lightsout/adapters/power/mains/command/run.ts";
const plug = createServer((_, response) => response.end('{"state":"OFF"}'));
await once(plug.listen(0, "127.0.0.1"), "listening");
const run = (program, ...lines) => runProgram(program, lines.join("\\n") + "\\n", AbortSignal.timeout(60_000));
const ended = [
  await run("${dummy}", "action=on", "status_file=/var/lib/lightsout/dummy"),
  await run("${dummy}", "action=on", "status_file=/etc/lightsout/dummy"),
  await run("/usr/local/sbin/esphome-plug", "action=status", "ip=127.0.0.1", "ipport=" + plug.address().port, "plug=a", "username=a", "password=a"),
];
writeFileSync("/var/lib/lightsout/ended", JSON.stringify(ended));
process.exit();
END
sed -e 's|/opt/lightsout/config/main.ts.*|/etc/lightsout/probe.ts|' -e 's/^Restart=.*/Type=oneshot/' \\
  /opt/lightsout/deploy/systemd/lightsout.service > /etc/systemd/system/lightsout.service
systemctl daemon-reload; systemctl start lightsout
cp /var/lib/lightsout/ended /out/programs; journalctl -u lightsout > /out/journal`;
  const left = await inBootedHost(nspawn ?? "", script);
  expect(JSON.parse(left.get("programs") ?? "[]"), left.get("journal")).toMatchObject([
    { status: 0, output: "Success: Powered ON\n" },
    { status: 1, errors: expect.stringContaining("Read-only file system") },
    { status: 2, output: "Status: OFF\n" },
  ]);
});
