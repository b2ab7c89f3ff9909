import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { shellBlocks } from "#test/docs/pages.ts";
import { inBootedHost } from "./booted-host.ts";
import { peer } from "./peer.ts";

const analyze = peer("systemd-analyze", "systemd");
const nspawn = peer("systemd-nspawn", "systemd-container");
const boots =
  nspawn !== undefined &&
  (await inBootedHost(nspawn, "true").then(
    () => true,
    () => false,
  ));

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

/** The page's commands, each with what it says and how it ends, but for those that copy and install the program, which is there. */
const typed = shellBlocks("docs/service.md", "As a service")
  .flatMap((block) => block.replaceAll("\\\n", "").trim().split("\n"))
  .filter((command) => !/^(cp -r \.|npm|chmod -R) /.test(command));
const transcript = typed.map(
  (command) =>
    `{ ${command}; } >> /out/typed 2>&1; echo "exit $?: "${JSON.stringify(command.slice(0, 40)).replaceAll("$", "\\$")} >> /out/exits`,
);

/** Waits for at most a minute. The script then continues, and its output shows what went wrong. */
const until = (condition: string) => `end=$((SECONDS + 60)); until ${condition} || [ $SECONDS -gt $end ]; do sleep 0.2; done`;

test.skipIf(!boots)(
  "the commands in the docs on the service start a Lightsout that serves, reloads and writes only to its own folder",
  {
    timeout: 300_000,
  },
  async () => {
    const doctor = transcript.pop() ?? "";
    const out = await inBootedHost(
      nspawn ?? "",
      `${site}
export NODE_COMPILE_CACHE=/tmp/compiled
${transcript.join("\n")}
${until("journalctl --unit=lightsout | grep -q 'serves at'")}
${until("lightsout machines > /out/machines 2>&1")}
stat --format='%A %U:%G %n' /etc/lightsout/* /var/lib/lightsout /var/lib/lightsout/* > /out/files

echo '  desk-02: { serial: CZC8257XNM, bmc: { kind: none } }' >> /etc/lightsout/lightsout.yaml
systemctl reload lightsout
${until("journalctl --unit=lightsout | grep -q 'is in use'")}
${until("lightsout machines | grep -q desk-02")}
lightsout machines > /out/reloaded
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
    ).toEqual([expect.stringMatching(/^exit 1: systemd-run/)]);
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
    expect(said("reloaded"), story).toContain("desk-02");
    expect(said("typed")).toContain("/var/lib/lightsout/STOP has existed since");
    expect(said("typed")).toContain("Lightsout 0.5.0 runs at http://127.0.0.1:7480");
    expect(said("refused"), story).toContain("chmod o-w /etc/lightsout/lightsout.yaml");
    expect(said("result")).toBe("Result=success\nNRestarts=0\n");
  },
);
