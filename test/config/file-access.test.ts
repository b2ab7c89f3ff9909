import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { ConfigError, loadConfig } from "#config/load.ts";
import { type Accounts, type Host, readableByAll, writableByOthers } from "#config/schema/file-access.ts";
import { stopFile } from "#config/wire/policy.ts";

/** A folder of this user alone, in the temporary folder that everybody may write to. */
function place(): string {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-access-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Writes a file, with folders above it where they are missing, and gives it a mode whatever the umask is. */
function put(file: string, mode: number, text = "x"): string {
  mkdirSync(dirname(file), { recursive: true, mode: 0o755 });
  writeFileSync(file, text);
  chmodSync(file, mode);
  return file;
}

const me = process.geteuid?.() ?? 0;
const seenBy = (accounts: Accounts, uid = me): Host => ({ uid, accounts: () => accounts });
const nobodyElse: Accounts = { users: [], groups: [] };

/** Makes the file belong to another user: changes its owner if we may, and otherwise checks it as another user. */
function asAnothers(file: string): Host {
  if (me !== 0) return seenBy(nobodyElse, me + 1);
  chownSync(file, 4711, 4711);
  return seenBy({ users: [{ name: "anna", uid: 4711, gid: 4711 }], groups: [] });
}

describe("a file that controls machines", () => {
  it.each([0o600, 0o640, 0o644, 0o444])("is fine with mode %o, in a folder of ours below one that everybody may write to", (mode) => {
    expect(writableByOthers(put(join(place(), "file"), mode))).toBeUndefined();
  });

  it("is refused if everybody can write to it, with the command that fixes it", () => {
    const file = put(join(place(), "it's mine"), 0o646);
    const trouble = writableByOthers(file);
    expect(trouble?.message).toMatch(/it's mine can be changed by every user of this host \(mode 0646, owner \w+\)$/);
    expect(trouble?.fix).toBe(`chmod o-w '${file.replace("'", `'\\''`)}'`);
    chmodSync(file, 0o644);
    expect(writableByOthers(file)).toBeUndefined();
  });

  it("is refused if others can write to a folder above it, because they could replace it", () => {
    const folder = place();
    const file = put(join(folder, "shared", "own", "file"), 0o600);
    chmodSync(join(folder, "shared"), 0o777);
    expect(writableByOthers(file)).toMatchObject({
      message: expect.stringContaining(`${folder}/shared, in the path to ${file}, can be changed by every user`),
      fix: `chmod o-w ${folder}/shared`,
    });
    // As in /tmp: users who may add files there cannot change this one.
    chmodSync(join(folder, "shared"), 0o1777);
    expect(writableByOthers(file)).toBeUndefined();
  });

  it("is refused if it does not exist yet and everybody could create it", () => {
    const folder = place();
    expect(writableByOthers(join(folder, "later"))).toBeUndefined();
    chmodSync(folder, 0o1777);
    expect(writableByOthers(folder)).toMatchObject({ fix: "Use a folder that you own" });
    expect(writableByOthers(join(folder, "later"))?.message).toContain("every user of this host can create it");
  });

  it("is refused if it belongs to another user, whatever its mode", () => {
    const file = put(join(place(), "file"), 0o600);
    const trouble = writableByOthers(file, asAnothers(file));
    expect(trouble?.message).toMatch(/belongs to user \w+ \(mode 0[67]00\), who can change it/);
    expect(trouble?.fix).toMatch(/^chown \w+ \S+ {2}\(or run Lightsout as \w+\)$/);
  });

  it("is checked at the target of a link, also over several links", () => {
    const folder = place();
    const file = put(join(folder, "real", "file"), 0o666);
    symlinkSync("real", join(folder, "one"));
    symlinkSync(join(folder, "one", "..", "one", "file"), join(folder, "two"));
    expect(writableByOthers(join(folder, "two"))?.message).toContain(`${file}, in the path to ${folder}/two,`);
    symlinkSync("loop", join(folder, "loop"));
    expect(writableByOthers(join(folder, "loop"))).toBeUndefined();
  });

  it("is accepted if Kubernetes mounts it as a secret or systemd passes it as a credential", () => {
    const secrets = place();
    put(join(secrets, "..2026_01_01", "token"), 0o440);
    symlinkSync("..2026_01_01", join(secrets, "..data"));
    symlinkSync("..data/token", join(secrets, "token"));
    chmodSync(secrets, 0o1777);
    expect(writableByOthers(join(secrets, "token"))).toBeUndefined();
    const credentials = place();
    const credential = put(join(credentials, "kubeconfig"), 0o444);
    chmodSync(credentials, 0o500);
    expect([writableByOthers(credential), readableByAll(credential)]).toEqual([undefined, undefined]);
  });
});

describe("a file that its group can write to", () => {
  const names = { me: { name: "me", uid: me, gid: 7 }, root: { name: "root", uid: 0, gid: 0 }, bob: { name: "bob", uid: 4712, gid: 4712 } };
  const judged = (accounts: (gid: number) => Accounts) => {
    const file = put(join(place(), "file"), 0o664);
    return writableByOthers(file, seenBy(accounts(statSync(file).gid)));
  };
  const group = (gid: number, ...members: string[]) => ({ name: "team", gid, members });

  it("is accepted if nobody else is in the group, as on systems with a umask of 002", () => {
    const own = (gid: number) => ({ ...names.me, gid });
    expect(judged((gid) => ({ users: [own(gid), names.bob], groups: [group(gid)] }))).toBeUndefined();
    expect(judged((gid) => ({ users: [names.me, names.bob], groups: [group(gid, "me")] }))).toBeUndefined();
    expect(judged((gid) => ({ users: [own(gid), names.root], groups: [group(gid, "me", "root")] }))).toBeUndefined();
  });

  it("is refused if somebody else is in the group, or could be", () => {
    const refused = {
      message: expect.stringContaining("can be changed by the group team (mode 0664"),
      fix: expect.stringMatching(/^chmod g-w /),
    };
    expect(judged((gid) => ({ users: [names.me, names.bob], groups: [group(gid, "me", "bob")] }))).toMatchObject(refused);
    expect(judged((gid) => ({ users: [names.me, { ...names.bob, gid }], groups: [group(gid, "me")] }))).toMatchObject(refused);
    expect(judged((gid) => ({ users: [names.me], groups: [group(gid, "me", "of-the-directory")] }))).toMatchObject(refused);
    expect(judged((gid) => ({ users: [names.me], groups: [group(gid)] }))).toMatchObject(refused);
  });
});

describe("a secret", () => {
  it("counts as readable by everybody only if its folders are too", () => {
    const folder = place();
    const file = put(join(folder, "sub", "secret"), 0o644);
    expect(readableByAll(file)).toBeUndefined();
    chmodSync(folder, 0o755);
    expect(readableByAll(file)).toEqual({
      message: `${file} can be read by every user of this host (mode 0644)`,
      fix: `chmod o-r ${file}`,
    });
    chmodSync(file, 0o640);
    expect(readableByAll(file)).toBeUndefined();
  });
});

describe("a configuration", () => {
  const bmc = `machines: { a: { bmc: { kind: ipmi, address: 10.0.0.1, user: root, password: "\${file:./secret}" } } }\n`;

  /** Returns the refusals for a site in which one file or folder has another mode. */
  function refusals(which: string, mode: number): string[] {
    const folder = place();
    const texts = {
      "lightsout.yaml": `functions: ./functions\ncluster: { kubeconfig: ./kubeconfig }\ntalos: { talosconfig: ./talosconfig }\n${bmc}`,
      "functions/mine.ts": "export default 1;\n",
      "functions/lib/parts.ts": "export const part = 1;\n",
      kubeconfig: "apiVersion: v1\n",
      talosconfig: "context: a\n",
      secret: "s3cret\n",
    };
    for (const [name, text] of Object.entries(texts)) put(join(folder, name), 0o600, text);
    chmodSync(join(folder, which), mode);
    try {
      loadConfig(join(folder, "lightsout.yaml"), { env: {} });
      return [];
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      return error.problems.map(({ fix, path }) => `${path}: ${fix.replaceAll(folder, ".")}`);
    }
  }

  it("is used if nobody else can change the files that it names", () => {
    expect(refusals("secret", 0o400)).toEqual([]);
  });

  it.each([
    ["lightsout.yaml", ": chmod o-w ./lightsout.yaml"],
    ["functions/mine.ts", "functions: chmod o-w ./functions/mine.ts"],
    ["functions/lib/parts.ts", "functions: chmod o-w ./functions/lib/parts.ts"],
    ["functions", "functions: chmod o-w ./functions"],
    ["kubeconfig", "cluster.kubeconfig: chmod o-w ./kubeconfig"],
    ["talosconfig", "talos.talosconfig: chmod o-w ./talosconfig"],
    ["secret", "machines.a.bmc.password: chmod o-w ./secret"],
  ])("is refused while everybody can write to %s", (which, refusal) => {
    expect(refusals(which, 0o777)).toEqual([refusal]);
  });

  it("puts the files of Lightsout into the state folder of systemd, and reads people's files next to itself", () => {
    const folder = place();
    put(join(folder, "kubeconfig"), 0o600);
    const yaml =
      "cluster: { kubeconfig: ./kubeconfig }\nnetboot: {}\nsnapshots: { to: ./snapshots }\ntalos: { talosconfig: ./talosconfig }\n";
    const file = put(join(folder, "lightsout.yaml"), 0o600, `${yaml}machines: { a: {} }\n`);
    const { config } = loadConfig(file, { env: { STATE_DIRECTORY: "/var/lib/lightsout" } });
    expect(config).toMatchObject({
      store: { path: "/var/lib/lightsout/lightsout.db" },
      stopFile: "/var/lib/lightsout/STOP",
      netboot: { assets: "/var/lib/lightsout/assets" },
      snapshots: { to: { folder: "/var/lib/lightsout/snapshots" } },
      cluster: { kubeconfig: join(folder, "kubeconfig") },
      talos: { talosconfig: join(folder, "talosconfig") },
    });
    rmSync(join(folder, "kubeconfig"));
    // Lightsout creates it for a new cluster, so it needs write access.
    expect(loadConfig(file, { env: { STATE_DIRECTORY: "/var/lib/lightsout" } }).config.cluster?.kubeconfig).toBe(
      "/var/lib/lightsout/kubeconfig",
    );
    expect(loadConfig(file, { env: {} }).config.stopFile).toBe(join(folder, "STOP"));
    // What earlier versions kept beside the configuration is found there.
    put(join(folder, "lightsout.db"), 0o600);
    const after = loadConfig(file, { env: { STATE_DIRECTORY: "/var/lib/lightsout" } }).config;
    expect(after.store).toMatchObject({ path: join(folder, "lightsout.db") });
    expect(stopFile(after)()).toBeUndefined();
    put(join(folder, "STOP"), 0o600);
    expect(stopFile(after)()).toBe(join(folder, "STOP"));
  });
});
