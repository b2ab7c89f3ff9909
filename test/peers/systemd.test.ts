// @module-tag peer

import { execFile } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { box, site as labSite } from "#test/config/commands/init/cluster/site.ts";
import { codeBlocks, shellBlocks } from "#test/docs/pages.ts";
import { canBoot, inBootedHost } from "./booted-host.ts";
import { peer } from "./peer.ts";

const analyze = peer("systemd-analyze", "systemd");
const nspawn = peer("systemd-nspawn", "systemd-container");
const boots = nspawn !== undefined && (await canBoot(nspawn));

test.skipIf(!analyze)("systemd rates the unit's exposure below 2 of 10", async () => {
  const unit = new URL("../../deploy/systemd/lightsout.service", import.meta.url).pathname;
  // Ends with an error above the threshold, which counts in tenths.
  const judged = promisify(execFile)(analyze ?? "", ["security", "--offline=true", "--no-pager", "--threshold=20", unit]);
  await expect(judged).resolves.toMatchObject({ stdout: expect.stringContaining("Overall exposure level") });
});

/** What a person has when the page begins. */
const site = `mkdir -p /root/site/functions && cd /root/site
export BMC_PASSWORD='of the BMC'
cat > lightsout.yaml <<'END'
site: home
functions: ./functions
cluster: { kubeconfig: ./kubeconfig }
netboot: {}
snapshots: { to: ./snapshots }
defaults: { bmc: { kind: ipmi, user: lightsout, password: "\${env:BMC_PASSWORD}" } }
machines:
  desk-01: { serial: CZC8257XNL, bmc: { kind: none } }
END
cat > kubeconfig <<'END'
{ current-context: a, contexts: [{ name: a, context: { cluster: a, user: a } }], users: [{ name: a, user: { token: t } }],
  clusters: [{ name: a, cluster: { server: "https://127.0.0.1:1" } }] }
END
cat > functions/hello.ts <<'END'
import { defineFunction, powerCycle } from "lightsout";
export default defineFunction({ id: "hello", on: powerCycle, uses: [], timeout: "1m" }, async () => undefined);
END
`;

/** The page's commands, each with what it says and how it ends. The script is root already, and the checkout stands in for the package. */
const typed = shellBlocks("docs/getting-started/install.md", "As a service")
  .flatMap((block) => block.replaceAll("\\\n", "").trim().split("\n"))
  .map((command) => command.replace(/^sudo /, ""));
const recorded = (command: string) =>
  `{ ${command}; } >> /out/typed 2>&1; echo "exit $?: "${JSON.stringify(command.slice(0, 40)).replaceAll("$", "\\$")} >> /out/exits`;
const transcript = ["ln -sf /opt/lightsout/config/bin.js /usr/local/bin/lightsout", ...typed].map(recorded);

/** Waits for at most a minute. The script then continues, and its output shows what went wrong. */
const until = (condition: string) => `end=$((SECONDS + 60)); until ${condition} || [ $SECONDS -gt $end ]; do sleep 0.2; done`;

test.skipIf(!boots)(
  "the commands in the docs on the service start a Lightsout that serves, reloads and writes only to its own folder",
  async () => {
    const doctor = transcript.at(-1);
    const out = await inBootedHost(
      nspawn ?? "",
      `${site}
export NODE_COMPILE_CACHE=/tmp/compiled
/opt/lightsout/node_modules/.bin/node /opt/lightsout/config/main.ts serve > /out/trial &
${until("grep -q 'serves at' /out/trial")}
/opt/lightsout/config/bin.js hold desk-01 --reason from-the-trial
/opt/lightsout/config/bin.js service install 2> /out/too-early
kill $! && wait
${transcript.slice(0, -1).join("\n")}
lightsout machines > /out/machines 2>&1
stat --format='%A %U:%G %n' /etc/lightsout/* /var/lib/lightsout /var/lib/lightsout/* > /out/files

echo '  desk-02: { serial: CZC8257XNM, bmc: { kind: none } }' >> /etc/lightsout/lightsout.yaml
systemctl reload lightsout
${until("journalctl --unit=lightsout | grep -q 'was reloaded'")}
${until("lightsout machines | grep -q desk-02")}
lightsout machines --json > /out/reloaded
touch /var/lib/lightsout/STOP
${doctor}

chmod a+w /etc/lightsout/lightsout.yaml
${until("! lightsout config check > /out/refused")}
systemctl stop lightsout
systemctl show lightsout --property=Result,NRestarts > /out/result
journalctl --unit=lightsout --output=cat > /out/journal`,
    );
    const said = (name: string) => out.get(name) ?? "";
    const story = `${said("typed")}\n${said("journal")}`;
    expect(
      said("exits")
        .split("\n")
        .filter((line) => !/^(exit 0: .*|)$/.test(line)),
      story,
    ).toEqual([expect.stringMatching(/^exit 1: lightsout doctor/)]);
    expect(said("too-early")).toContain("A running Lightsout is using /root/site/lightsout.db");
    expect(said("machines"), story).toContain("desk-01");
    expect(said("files").trim().split("\n")).toEqual([
      "drwxr-x--- root:lightsout /etc/lightsout/functions",
      "-rw-r----- root:lightsout /etc/lightsout/kubeconfig",
      "-rw-r----- root:lightsout /etc/lightsout/lightsout.yaml",
      "-rw------- root:root /etc/lightsout/secrets.env",
      "drwx------ lightsout:lightsout /var/lib/lightsout",
      "-rw------- lightsout:lightsout /var/lib/lightsout/lightsout.db",
      "-rw------- lightsout:lightsout /var/lib/lightsout/lightsout.db-wal",
      "-rw------- lightsout:lightsout /var/lib/lightsout/lightsout.db.reserve",
    ]);
    expect(said("reloaded"), story).toContain("from-the-trial");
    expect(said("reloaded"), story).toContain("desk-02");
    expect(said("typed")).toContain("/var/lib/lightsout/STOP has existed since");
    expect(said("typed")).toContain("Lightsout 0.9.0 is running at http://127.0.0.1:7480");
    expect(said("refused"), story).toContain("chmod o-w /etc/lightsout/lightsout.yaml");
    expect(said("result")).toBe("Result=success\nNRestarts=0\n");
  },
);

test.skipIf(!boots)("commands in a user's setup folder take effect on the service, also if 0.8.0 has installed it", async () => {
  const out = await inBootedHost(
    nspawn ?? "",
    `useradd --create-home sam && chmod 700 /home/sam
${site.replaceAll("/root/", "/home/sam/")}
chown -R sam: /home/sam
${transcript.slice(0, -1).join("\n")}
step() { name=$1; shift; "$@" > "/out/$name" 2>&1; echo "exit $?" >> "/out/$name"; }
export HOME=/root
unset BMC_PASSWORD
echo 'SAM_NTFY="http://127.0.0.1:1/lightsout-0123456789abcdef0123456789abcdef"' >> /etc/lightsout/secrets.env
echo 'people: { sam: { role: admin, ntfy: "\${env:SAM_NTFY}" } }' >> /etc/lightsout/lightsout.yaml
systemctl stop lightsout
step backup lightsout store backup home.backup
rm /var/lib/lightsout/lightsout.db*
step restore lightsout store restore home.backup
step restart lightsout service install
systemctl restart lightsout
step early lightsout machines
echo 'grace: never' >> lightsout.yaml && touch STOP
step status runuser -u sam lightsout status
step link lightsout login --browser --as sam

rm /etc/lightsout-setup.json
step denied runuser -u sam -- lightsout token create kim --role viewer
step support lightsout support --out bundle.json
cp bundle.json /out/bundle
step token lightsout token create kim --role viewer
${until("journalctl --unit=lightsout | grep -q 'was reloaded'")}
step anonymous runuser -u sam lightsout machines
step reload lightsout reload
find /var/lib/lightsout ! -user lightsout > /out/foreign

${shellBlocks("docs/getting-started/install.md", "Remove Lightsout")
  .join("")
  .match(/(?<=^sudo )(systemctl|rm|userdel) .*/gm)
  ?.map(recorded)
  .join("\n")}
find /etc /var/lib -maxdepth 4 -name 'lightsout*' > /out/left`,
  );
  const story = [...out].filter(([name]) => !["script", "bundle"].includes(name)).join("\n");
  expect(Object.fromEntries(out), story).toMatchObject({
    backup: expect.stringMatching(/from \/var\/lib\/lightsout\/lightsout.db.*exit 0/s),
    restore: expect.stringMatching(/into \/var\/lib\/lightsout\/lightsout.db.*exit 0/s),
    restart: expect.stringContaining("The service is running"),
    status: expect.stringMatching(/site\/lightsout.yaml have no effect.*site\/STOP has no effect.*exit 0/s),
    early: expect.stringMatching(/desk-01.*exit 0/s),
    link: expect.stringContaining("exit 0"),
    denied: expect.stringMatching(/have no effect.*sudo lightsout token create kim --role viewer.*exit 1/s),
    bundle: expect.stringContaining("/etc/lightsout/functions has hello"),
    token: expect.stringContaining("Added kim (viewer) to /etc/lightsout/lightsout.yaml"),
    anonymous: expect.stringContaining("exit 4"),
    reload: expect.stringContaining("Its configuration is /etc/lightsout/lightsout.yaml"),
    foreign: "",
    exits: expect.stringMatching(/^(exit 0: .*\n)+$/),
    left: "",
  });
});

test.skipIf(!boots)("what init writes in a user's home runs as a service by the same commands", async () => {
  const lab = await labSite([box("cp-1", { role: "control-plane" }), box("w-1", { bmc: "dell" })]);
  const { LAB_BMC_PASSWORD: password } = lab.rack.env;
  lab.env.BMC_PASSWORD = password;
  const bmc = `127.0.0.1 --kind redfish --port ${lab.rack.bmcs.get("w-1")?.port} --user lightsout --password-env BMC_PASSWORD`;
  expect(await lab.init(bmc, [..."yyyy"])).toMatchObject({ exit: 0 });
  const recreate = (from: string, to: string) =>
    readdirSync(from, { recursive: true, encoding: "utf8" })
      .filter((name) => statSync(join(from, name)).isFile())
      .map((name) => {
        const text = readFileSync(join(from, name), "utf8").replaceAll(lab.env.HOME, "/home/user").replaceAll("10.0.0.", "127.0.0.");
        return `echo ${Buffer.from(text).toString("base64")} | base64 -d | install -D -o 4321 -m 0600 /dev/stdin ${to}/${name}`;
      })
      .join("\n");
  const awkward = "a 'b' \"c\" $d `e` \\f";
  const out = await inBootedHost(
    nspawn ?? "",
    `${recreate(lab.env.HOME, "/home/user")}
${recreate(dirname(lab.file), "/home/user/site")}
cd /home/user/site
export NODE_COMPILE_CACHE=/tmp/compiled BMC_PASSWORD="$(echo ${btoa(awkward)} | base64 -d)"
${transcript.slice(0, -1).join("\n")}
lightsout config show w-1 > /out/base 2>&1
lightsout config diff w-1 > /out/talos 2>&1
grep -z BMC_PASSWORD "/proc/$(systemctl show lightsout --property=MainPID --value)/environ" > /out/secret
systemctl show lightsout --property=ActiveState,NRestarts > /out/result
journalctl --unit=lightsout --output=cat > /out/journal`,
  );
  const story = [...out].filter(([name]) => name !== "script").join("\n");
  expect(out.get("exits"), story).toMatch(/^(exit 0: .*\n)+$/);
  expect(out.get("result"), story).toBe("NRestarts=0\nActiveState=active\n");
  expect(out.get("base"), story).toContain("type: worker");
  expect(out.get("secret"), story).toBe(`BMC_PASSWORD=${awkward}\0`);
  // The lab is not in this host, so a login that was read ends at the connection.
  expect(out.get("talos"), story).toContain("ECONNREFUSED");
  expect(out.get("journal"), story).toContain("ECONNREFUSED");
});

test.skipIf(!boots || !peer("dnsmasq", "dnsmasq-base"))("the how-to on network boot ends with DHCP, TFTP and the boot server", async () => {
  const page = "docs/how-to/install-talos.md";
  const commands = ["2. Start dnsmasq", "3. Check it"]
    .flatMap((heading) => shellBlocks(page, heading).join("").trim().split("\n"))
    .filter((command) => !command.startsWith("apt-get "));
  const out = await inBootedHost(
    nspawn ?? "",
    `ip link add eth1 up type bridge && ip address add 10.0.20.2/24 dev eth1
mkdir /root/site && cd /root/site
echo 'machines: { desk-01: { macs: ["3c:ec:ef:00:00:02"], bmc: { kind: none } } }' > lightsout.yaml
export NODE_COMPILE_CACHE=/tmp/compiled
${transcript.slice(0, -1).join("\n")}
cat >> /etc/lightsout/lightsout.yaml <<'END'
${codeBlocks(page, "1. Start the boot server", "yaml")[0]}END
${until("journalctl --unit=lightsout | grep -q 'was reloaded'")}
${commands.map(recorded).join("\n")}
ss --udp --listening --numeric > /out/ports
journalctl --unit='lightsout*' --output=cat > /out/journal`,
  );
  const story = `${out.get("typed")}\n${out.get("journal")}`;
  expect(out.get("exits"), story).toMatch(/^(exit 0: .*\n)+$/);
  expect(out.get("typed")).toContain("chain --replace http://10.0.20.2:7481/ipxe");
  for (const port of [67, 69, 4011]) expect(out.get("ports")).toContain(`:${port} `);
});
