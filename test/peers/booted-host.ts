import { execFile } from "node:child_process";
import { constants, existsSync, statSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);
const checkout = new URL("../../", import.meta.url).pathname;
const trees = ["/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified", "/sys/fs/cgroup"];

/**
 * The service's user cannot read a checkout that was made with umask 077, so the host gets a readable copy. The copy also covers the
 * checkout's own path, where a Node from conda-forge looks for its OpenSSL configuration.
 */
const shareProgram = `cp -a "$2" "$1/layers/program"
chmod -R a+rX "$1/layers/program"
mkdir -p "$1/root$2"
mount --bind "$1/layers/program" "$1/root$2"
mount --bind "$1/layers/program" "$2"`;

/** Run in a mount namespace of its own, so that nothing of it is left on this host. $1: a folder, $2: the program, $3: the name, $4: nspawn. */
const boot = (isPrivate: boolean) => `set -e
mount --make-rprivate /
mkdir -p /run/systemd/nspawn && mount -t tmpfs tmpfs /run/systemd/nspawn
mount -t tmpfs tmpfs "$1/layers"
mkdir "$1/layers/upper" "$1/layers/work"
mount -t overlay overlay -o "lowerdir=/,upperdir=$1/layers/upper,workdir=$1/layers/work" "$1/root"
rm -rf "$1"/root/etc/systemd/system/*.wants
: > "$1/root/etc/machine-id"
mkdir -p "$1/root/opt/lightsout" "$1/root/out"
${isPrivate ? shareProgram : ""}
cp "$1/script.service" "$1/root/etc/systemd/system/"
for tree in ${trees.join(" ")}; do
  if [ -e $tree/cgroup.procs ]; then mkdir "$tree/$3" && echo $$ > "$tree/$3/cgroup.procs"; fi
done
exec timeout --kill-after=5 280 "$4" --quiet --directory="$1/root" --machine="$3" --register=no --keep-unit --private-network \\
  --bind-ro="$2:/opt/lightsout" --bind="$1/out:/out" --link-journal=no --console=pipe --boot systemd.unit=script.service`;

const unit = `[Unit]
Requires=basic.target
After=basic.target
[Service]
Type=oneshot
ExecStart=/bin/bash /out/script
ExecStopPost=/bin/systemctl --no-block poweroff
`;

/**
 * Boots a throwaway copy of this host with systemd, with no network but its loopback and with `program` in /opt/lightsout, and runs a bash
 * script in it as root. Returns the files that the script left in /out, by name. Needs root, outside of most containers.
 */
export async function inBootedHost(nspawn: string, script: string, program = checkout): Promise<ReadonlyMap<string, string>> {
  const folder = await mkdtemp(join(tmpdir(), "lightsout-host-"));
  const name = folder.slice(folder.lastIndexOf("/") + 1).toLowerCase();
  try {
    for (const part of ["layers", "root", "out"]) await mkdir(join(folder, part));
    await writeFile(join(folder, "script.service"), unit);
    await writeFile(join(folder, "out", "script"), `${script}\n: > /out/ended\n`);
    const isPrivate = (statSync(join(program, "package.json")).mode & constants.S_IROTH) === 0;
    const { stderr, stdout } = await run("unshare", ["--mount", "sh", "-c", boot(isPrivate), "sh", folder, program, name, nspawn]);
    const left = await readdir(join(folder, "out"));
    if (!left.includes("ended")) throw new Error(`the script did not come to its end\n${stdout}${stderr}`);
    return new Map(await Promise.all(left.map(async (file) => [file, await readFile(join(folder, "out", file), "utf8")] as const)));
  } finally {
    const groups = trees.map((tree) => join(tree, name)).filter((group) => existsSync(group));
    if (groups.length > 0) await run("find", [...groups, "-depth", "-type", "d", "-exec", "rmdir", "{}", "+"]).catch(() => undefined);
    await rm(folder, { recursive: true, force: true });
  }
}

export const canBoot = (nspawn: string): Promise<boolean> =>
  inBootedHost(nspawn, "true").then(
    () => true,
    () => false,
  );
