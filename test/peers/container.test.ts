// @module-tag peer

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, expect, test } from "vitest";
import { forge, version } from "#test/deploy/forge.ts";
import { shellBlocks } from "#test/docs/pages.ts";
import { missing, namedPeer, peer } from "./peer.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const podman = peer("podman") && peer("runc");
const compose =
  namedPeer("PODMAN_COMPOSE") ?? missing("podman-compose", "PyPI: pip install podman-compose==1.6.0, and name it in PODMAN_COMPOSE");

const folder = mkdtempSync(join(tmpdir(), "lightsout-container-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Whatever the script starts or mounts is gone when it ends. */
const alone = ["--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];

/**
 * Runs a bash script on a host without any network but its loopback, and with `docker` as podman provides it. Images and containers are in
 * the test's folder.
 */
async function onContainerHost(script: string): Promise<string> {
  const prepare = `set -e
mount --make-rprivate /
ip link set lo up
export HOME=${folder} PATH="${folder}/bin:$PATH" CONTAINERS_CONF=${folder}/containers.conf CONTAINERS_STORAGE_CONF=${folder}/storage.conf
# A build removes packages, which a retry needs again.
rm -rf ${folder}/upper ${folder}/work
mkdir -p ${folder}/bin ${folder}/none ${folder}/site ${folder}/packages ${folder}/upper ${folder}/work
# The build may change these packages. Without redirect_dir no folder can be renamed, and npm copies each one before it removes it.
mount -t overlay overlay -o lowerdir=${root}node_modules,upperdir=${folder}/upper,workdir=${folder}/work,redirect_dir=on ${folder}/packages
printf '[containers]\\ndefault_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]\\n[engine]\\nruntime = "runc"\\n' > $CONTAINERS_CONF
printf '[storage]\\ndriver = "overlay"\\ngraphroot = "${folder}/images"\\nrunroot = "${folder}/run"\\n' > $CONTAINERS_STORAGE_CONF
cat > ${folder}/bin/docker <<'END'
#!/bin/sh
command=$1
shift
case $command in
  # Docker gives a read-only container no writable /tmp; podman would.
  compose) exec ${compose} --podman-run-args=--read-only-tmpfs=false "$@" ;;
  # The packages of this checkout are there already, but for the Node that may be among them.
  buildx) shift; exec podman build --isolation chroot --network host --format docker --layers=false --build-arg BASE=localhost/base \\
    --volume ${folder}/packages:/src/node_modules --volume ${folder}/none:/src/node_modules/.node "$@" ;;
  *) exec podman "$command" "$@" ;;
esac
END
chmod +x ${folder}/bin/docker
`;
  return promisify(execFile)("unshare", [...alone, "bash", "-c", prepare + script], { cwd: root, timeout: 590_000 }).then(
    ({ stdout }) => stdout,
    (error) => {
      throw new Error(`${error.stdout}\n${error.stderr}`);
    },
  );
}

/** The image that ours is built on: this Node, npm, and the few programs and libraries that the build needs. */
const base = `node=${process.execPath}
npm=$(dirname "$(dirname "$(realpath "$(command -v npm)")")")
programs="/bin/sh $(command -v chmod cp env gzip ln mkdir rm tar touch) $node"
bundler=$(ldd ${root}node_modules/@rolldown/binding-*-gnu/*.node | grep -o '=> /[^ ]*' | cut -c4-)
mkdir ${folder}/base
cp -rL --parents $(printf '%s\\n' $programs $bundler $(ldd $programs | grep -o '/[^ :]*') | sort -u) $npm ${folder}/base
printf '#!/bin/sh\\nexec node %s/bin/npm-cli.js "$@"\\n' $npm > ${folder}/base/usr/bin/npm
chmod +x ${folder}/base/usr/bin/npm
mkdir -p ${folder}/base/tmp
# Node may be in a checkout that was made with umask 077.
chmod -R a+rX ${folder}/base
tar -C ${folder}/base -c . | podman import --quiet --change "ENV PATH=$(dirname $node):/usr/local/bin:/usr/bin:/bin" - localhost/base >&2
`;
const runs =
  podman !== undefined &&
  compose !== undefined &&
  (await onContainerHost(`${base} podman run --rm localhost/base node --version`).then(
    () => true,
    () => false,
  ));

const [build = "", start = "", use = ""] = shellBlocks("docs/getting-started/install.md", "In a container");

test.skipIf(!runs)("the image of a release, started as the docs say, is healthy and can write only to its volume", async () => {
  // One build is slow enough, so the release's build stands in for the page's.
  expect(build).toBe("docker build --file deploy/Dockerfile --tag lightsout .\n");
  const variables = Object.entries({ ...forge, PLATFORMS: `linux/${process.arch === "x64" ? "amd64" : process.arch}` });
  const said = await onContainerHost(`
cat > ${folder}/site/lightsout.yaml <<'END'
site: home
snapshots: { to: ./snapshots }
machines: { desk-01: { serial: CZC8257XNL, bmc: { kind: none } } }
END
echo "BMC_PASSWORD='se\\$cr #et'" > ${folder}/site/secrets.env
image=$(${variables.map((one) => one.join("=")).join(" ")} .ci/release image)
podman image inspect "$image" --format '{{.RepoTags}} {{index .Labels "org.opencontainers.image.source"}}'
{ docker tag "$image" lightsout
${start}
container=$(podman ps --quiet)
until podman healthcheck run $container; do sleep 1; done
} >&2
${use}
podman exec $container sh -c 'touch /var/lib/lightsout/mine && ! touch /opt/lightsout/mine /etc/lightsout/mine' 2>&1
podman exec $container node -p 'process.getuid() + " " + process.env.BMC_PASSWORD'
docker compose down >&2
podman image inspect lightsout localhost/base --format 'size {{.Size}}'
`);
  expect(said).toContain(`[ghcr.io/some-owner/lightsout:${version}] https://forge.example/Some-Owner/Lightsout`);
  expect(said).toMatch(/^desk-01 +no Node/m);
  expect(said).toContain("Lightsout 0.9.0 is running at http://127.0.0.1:7480 and is healthy");
  expect(said.match(/Read-only file system/g)).toHaveLength(2);
  expect(said).toMatch(/^1000 se\$cr #et$/m);
  const [whole = 0, before = 0] = [...said.matchAll(/^size (\d+)$/gm)].map(([, size]) => Number(size));
  expect(whole - before).toBeLessThan(160e6);
});
