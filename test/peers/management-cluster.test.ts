// @module-tag peer

import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { kubeconfig } from "#test/lab/kube-api.ts";
import { createLabCertificate } from "#test/lab/kube-cert.ts";
import { hasKubernetes, startKubernetes } from "./kubernetes.ts";
import { peer } from "./peer.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const file = join(root, "deploy/kubernetes/management-cluster.yaml");
const objects = parseAllDocuments(readFileSync(file, "utf8")).map((document) => document.toJS());
const ofKind = (kind: string) => objects.find((object) => object.kind === kind);
const pod = ofKind("Deployment").spec.template.spec;
const kubectl = peer("kubectl", "kubernetes-client");
const run = promisify(execFile);
const soon = <T>(read: () => T) => expect.poll(read, { timeout: 120_000, interval: 250 });

function makeFolder() {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-pod-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  chmodSync(folder, 0o755);
  return folder;
}

test.skipIf(!hasKubernetes || !kubectl)("the real API server accepts the manifest, and admits its pod", async () => {
  const cluster = await startKubernetes([], { roles: ["rbac.yaml"] });
  onTestFinished(cluster.close);
  const env = { ...process.env, HOME: makeFolder(), KUBECONFIG: cluster.adminKubeconfig };
  const { stderr, stdout } = await run(kubectl, ["apply", "--validate=true", "--warnings-as-errors", "-f", file], { env });
  expect([stderr, stdout.match(/ created$/gm).length]).toEqual(["", objects.length]);
  await soon(async () => (await cluster.call("GET", "/api/v1/namespaces/lightsout/pods")).items.length).toBe(1);

  const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
  await cluster.call("PATCH", "/api/v1/namespaces/lightsout", { metadata: { labels } });
  const containers = pod.containers.map(({ livenessProbe, readinessProbe, ...container }) => container);
  const own = { apiVersion: "v1", kind: "Pod", metadata: { name: "own-network" }, spec: { ...pod, containers, hostNetwork: false } };
  await cluster.call("POST", "/api/v1/namespaces/lightsout/pods", own);
});

const { fsGroup, runAsGroup, runAsUser } = pod.securityContext;

function own(path: string, mode: number, group = fsGroup) {
  chownSync(path, 0, group);
  chmodSync(path, mode);
}

/** Writes files as the kubelet does: into a new folder, to which it then moves the link `..data`. */
function project(volume: string, generation: number, files: Record<string, string>) {
  const data = `..2026_01_01_00_00_00.${generation}`;
  mkdirSync(join(volume, data));
  own(join(volume, data), 0o2755);
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(volume, data, name), text);
    own(join(volume, data, name), pod.volumes.find(({ projected }) => projected).projected.defaultMode | 0o440);
    if (generation === 1) symlinkSync(`..data/${name}`, join(volume, name));
  }
  symlinkSync(data, join(volume, "..data_tmp"));
  renameSync(join(volume, "..data_tmp"), join(volume, "..data"));
}

/** Mounts and a network of its own, with nothing but loopback. Whatever starts there ends with it. */
const alone = ["--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
const mayMount = process.getuid() === 0 && spawnSync("unshare", [...alone, "setpriv", "--version"]).status === 0;

/** Runs the containers of the manifest as their user, with their mounts below `folder/root`. Then `script` runs beside `serve`. */
function startPod(folder: string, script: string) {
  const mounts = ({ volumeMounts }) =>
    volumeMounts.map(({ mountPath, name, readOnly, subPath = "" }) => {
      const target = `root${mountPath}`;
      return `mkdir -p ${target} && mount --bind ${readOnly ? "-o ro" : ""} ${join(name, subPath)} ${target}`;
    });
  const [[init], [main]] = [pod.initContainers, pod.containers];
  // The checkout stands in for the image, and may be private. The capability to read it does not count in access(2), which the checks use.
  const asUser = `setpriv --reuid ${runAsUser} --regid ${runAsGroup} --groups ${fsGroup} --inh-caps +dac_read_search --ambient-caps +dac_read_search`;
  const prepare = `set -e
umask 022
ip link set lo up
mkdir -p root && mount -t tmpfs -o mode=755 tmpfs root
printf 'root:x:0:0::/root:/bin/sh\\nnode:x:1000:1000::/home/node:/bin/sh\\n' > root/passwd && mount --bind root/passwd /etc/passwd
printf 'root:x:0:\\nnode:x:1000:\\n' > root/group && mount --bind root/group /etc/group
${mounts(init).join("\n")}
${asUser} ${init.command.map((word) => (word.startsWith("/") ? `root${word}` : word)).join(" ")}
${mounts(main).join("\n")}
cd root/etc/lightsout
export STATE_DIRECTORY=${folder}/root/var/lib/lightsout
lightsout() { ${asUser} ${process.execPath} ${root}config/main.ts "$@"; }
lightsout serve 2>&1 &
`;
  const child = spawn("unshare", [...alone, "bash", "-c", prepare + script], { cwd: folder });
  const ended = once(child, "close");
  onTestFinished(() => child.kill("SIGKILL") && ended);
  let said = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (said += chunk));
  return { said: () => said };
}

test.skipIf(!mayMount).each([
  ["a disk that fsGroup has changed", 0o2775, fsGroup],
  ["a folder of the Node that everybody may write to", 0o777, 0],
])("Lightsout serves from the manifest's mounts on %s, and follows its ConfigMap", async (_, mode, group) => {
  const folder = makeFolder();
  for (const volume of pod.volumes) mkdirSync(join(folder, volume.name));
  own(join(folder, "state"), mode, group);
  own(join(folder, "config"), 0o3777);
  const files = { ...ofKind("ConfigMap").data, kubeconfig: kubeconfig("https://127.0.0.1:6443", createLabCertificate("api").ca, "token") };
  project(join(folder, "config"), 1, files);

  const probes = [pod.containers[0].readinessProbe, pod.containers[0].livenessProbe].map(
    ({ httpGet: { host, path, port } }) =>
      `until curl --silent --fail --noproxy '*' http://${host}:${port}${path}; do kill -0 $!; sleep 0.3; done`,
  );
  const { said } = startPod(folder, `${probes.join("\n")}\nlightsout doctor || true\necho examined\nwait`);
  await soon(said).toContain("examined");
  expect(said()).toMatch(/✔ files: .* protected from other users/);
  expect(said()).not.toMatch(/can be (changed|read) by/);

  project(join(folder, "config"), 2, {
    ...files,
    "lightsout.yaml": files["lightsout.yaml"].replace("worker-01", "worker-02: { serial: CZC8257XNM, bmc: { kind: none } }\n  worker-01"),
  });
  await soon(said).toMatch(/lightsout\.yaml was reloaded: it .*worker-02/);
});
