import { createHash } from "node:crypto";
import { rm, truncate, writeFile } from "node:fs/promises";
import { request } from "node:http";
import { join } from "node:path";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { createAssets, createClientCheck, createNetboot } from "#adapters/netboot/mod.ts";
import { createMemoryStore } from "#events";
import { runIpxe } from "#test/lab/ipxe.ts";
import { createRig, gpu02, profile, temporaryFolder } from "./rig.ts";

const who = `uuid=${gpu02.uuid}&mac=3c-ec-ef-12-34-56&serial=SN-GPU-02`;
const sha256 = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");

describe("the boot server", () => {
  it("boots the schematic of an armed machine", async () => {
    const { arm, script } = await createRig();
    await arm();
    expect((await script(who)).replaceAll(/Z3B1LTAy\.[\w-]{32}/g, "TOKEN")).toMatchInlineSnapshot(`
      "#!ipxe
      echo Lightsout: gpu-02 boots Talos to install
      set attempts:int32 0
      :load
      imgfree
      kernel http://boot.example:7481/boot/TOKEN/kernel-amd64 initrd=initramfs-amd64.xz talos.platform=metal slab_nomerge pti=on talos.config=http://boot.example:7481/config/TOKEN || goto retry
      initrd http://boot.example:7481/boot/TOKEN/initramfs-amd64.xz || goto retry
      boot ||
      goto disk
      :retry
      inc attempts || goto disk
      iseq \${attempts} 13 && goto disk ||
      sleep 5 || goto disk
      goto load
      :disk
      iseq \${platform} efi && goto efi ||
      exit
      :efi
      exit 1
      "
    `);
  });

  it.for([
    ["kernel-amd64", 60_000, "boot"],
    ["initramfs-amd64.xz", 60_000, "boot"],
    ["initramfs-amd64.xz", Number.POSITIVE_INFINITY, "leave"],
  ] as const)("retries %s for a minute: an outage of %d ms ends with %s", async ([file, outageMs, is]) => {
    const { arm, script } = await createRig();
    await arm();
    const text = Buffer.from(await script(who));
    let waitedMs = 0;
    const end = await runIpxe("script", {
      settings: {},
      get: async (url) => (url.endsWith(file) && waitedMs < outageMs ? undefined : text),
      isKernel: () => true,
      say: () => undefined,
      async sleep(ms) {
        waitedMs += ms;
      },
    });
    expect([end.is, waitedMs]).toEqual([is, 60_000]);
  });

  it("sets the wipe argument in one boot only", async () => {
    const { arm, arms, get, script } = await createRig();
    await arm("gpu-02", "r1", { wipe: true });
    expect(await script(who)).toContain(" talos.experimental.wipe=system ");
    const again = await script(who);
    expect(again).toContain(" talos.experimental.wipe=system ");
    await (await get(/\/boot\/\S+\/initramfs-amd64\.xz/.exec(again)?.[0] ?? "")).arrayBuffer();
    // A new script replaces the token, so the download must be recorded first. A real machine boots in between.
    await expect.poll(async () => (await arms.of("gpu-02"))?.wiping, { timeout: 30_000 }).toBe(false);
    expect(await script(who)).not.toContain("wipe");
  });

  it("serves the first script to iPXE that was loaded over HTTP, and the script configures the network itself", async () => {
    const { get } = await createRig();
    const [shebang, ...asking] = (await (await get("/boot.ipxe")).text()).split("\n");
    expect((await (await get("/efi/autoexec.ipxe")).text()).split("\n")).toEqual([shebang, "dhcp || goto disk", ...asking]);
  });

  it("boots the disk of a machine that is not armed, in the way that its firmware needs", async () => {
    const ways = ["auto", "exit", "exit-1", "sanboot"] as const;
    const scripts = await Promise.all(ways.map(async (way) => (await createRig({ diskBoot: () => way })).script(who)));
    expect(scripts).toMatchInlineSnapshot(`
      [
        "#!ipxe
      echo Lightsout: network boot is not enabled for gpu-02, booting from disk
      :disk
      iseq \${platform} efi && goto efi ||
      exit
      :efi
      exit 1
      ",
        "#!ipxe
      echo Lightsout: network boot is not enabled for gpu-02, booting from disk
      :disk
      exit
      ",
        "#!ipxe
      echo Lightsout: network boot is not enabled for gpu-02, booting from disk
      :disk
      exit 1
      ",
        "#!ipxe
      echo Lightsout: network boot is not enabled for gpu-02, booting from disk
      :disk
      sanboot --no-describe --drive 0x80 || exit 1
      ",
      ]
    `);
  });

  it("boots the disk of an unknown machine", async () => {
    const { notices, script } = await createRig();
    expect(await script("uuid=&mac=52:54:00:00:00:01&serial=")).toMatchInlineSnapshot(`
      "#!ipxe
      echo Lightsout: not a machine of the inventory, booting the disk
      :disk
      iseq \${platform} efi && goto efi ||
      exit
      :efi
      exit 1
      "
    `);
    expect(notices).toMatchObject([{ what: "script-disk", detail: "no machine of the inventory has its uuid, serial or MAC" }]);
  });

  it("sends all ids of the machine from the first script, which falls back to the disk", async () => {
    const { get } = await createRig();
    expect(await (await get("/boot.ipxe")).text()).toMatchInlineSnapshot(`
      "#!ipxe
      chain --replace http://boot.example:7481/ipxe?uuid=\${uuid}&mac=\${netX/mac:hexhyp}&serial=\${serial:uristring}&arch=\${buildarch}&platform=\${platform} || goto disk
      :disk
      iseq \${platform} efi && goto efi ||
      exit
      :efi
      exit 1
      "
    `);
  });

  it("boots the disk if the store does not answer", async () => {
    const store = createMemoryStore();
    const { get, notices } = await createRig({ store });
    await store.close();
    const reply = await get(`/ipxe?${who}`);
    expect([reply.status, await reply.text()]).toEqual([200, expect.stringContaining("\n:disk\n")]);
    expect(notices).toMatchObject([{ what: "script-disk", detail: "an error occurred" }]);
  });

  it("offers a machine's boot only to that machine, however its ids are written", async () => {
    const { arm, script } = await createRig();
    await arm();
    await arm("worker-01", "r2");
    const offered = async (query: string) => /boot\/([^/.]+)/.exec(await script(query))?.[1];
    const gpu = Buffer.from("gpu-02").toString("base64url");
    const worker = Buffer.from("worker-01").toString("base64url");
    for (const [query, machine] of [
      [who, gpu],
      [`uuid=${gpu02.uuid?.toUpperCase()}`, gpu],
      // Some firmware swaps the bytes of the first three groups, and some does not.
      ["uuid=44454c4c-4300-1030-8052-b4c04f564231", gpu],
      ["mac=3CECEF123457&serial=SN-GPU-02", gpu],
      ["serial=%20sn-gpu-02%20", gpu],
      // Every device on the network can see a MAC, so it is not enough if the inventory knows more.
      ["mac=3CECEF123457", undefined],
      ["mac=3c:ec:ef:12:34:56&uuid=00000000-0000-0000-0000-000000000000&serial=To+be+filled+by+O.E.M.", undefined],
      ["mac=00:25:90:aa:bb:cc&uuid=00000000-0000-0000-0000-000000000000", worker],
      // Nothing contradicts a placeholder in the inventory.
      ["mac=00:25:90:aa:bb:cc&uuid=4c4c4544-0043-3010-8052-b4c04f564299", worker],
      // A placeholder identifies no machine, even if the inventory has the same one.
      ["uuid=00000000-0000-0000-0000-000000000000", undefined],
      ["mac=00:00:00:00:00:00", undefined],
      ["", undefined],
      // Values that contradict the inventory, or that name two machines.
      ["mac=3c:ec:ef:12:34:56&uuid=4c4c4544-0043-3010-8052-b4c04f564299", undefined],
      ["mac=3c:ec:ef:12:34:56&serial=SN-OTHER", undefined],
      [`uuid=${gpu02.uuid}&mac=52:54:00:00:00:01`, undefined],
      [`uuid=${gpu02.uuid}&mac=00:25:90:aa:bb:cc`, undefined],
      [`uuid=${gpu02.uuid}&uuid=4c4c4544-0043-3010-8052-b4c04f564299`, undefined],
    ] as const) {
      expect(await offered(query), query).toBe(machine);
    }
  });

  it("needs another id to tell machines apart that share one", async () => {
    const uuid = "4c4c4544-0043-3010-8052-b4c04f564231";
    const { notices, script } = await createRig({
      machines: () => [
        { name: "a", uuid, macs: ["3c:ec:ef:12:34:56"] },
        { name: "b", uuid, macs: [] },
      ],
    });
    await script(`uuid=${uuid}`);
    expect(notices.map(({ detail }) => detail)).toEqual(["it could be a or b"]);
  });

  it("never copies anything from a request into a script", async () => {
    const { app, arm, script } = await createRig();
    const plain = [await script("mac=52:54:00:00:00:01"), await script(who)];
    await arm();
    const tokens = /Z3B1LTAy\.[\w-]{32}/g;
    plain.push((await script(who)).replaceAll(tokens, "TOKEN"));
    expect(plain[2]).toContain("TOKEN");
    const nasty = fc.oneof(
      fc.string({ unit: "binary" }),
      fc.constantFrom(
        "\nboot http://evil/x",
        `\${uuid}`,
        "#!ipxe\nshell",
        "||",
        "&&",
        "\r\n\r\n",
        "%0aboot",
        "\0",
        "../..",
        gpu02.uuid ?? "",
      ),
    );
    const key = fc.oneof(fc.constantFrom("uuid", "mac", "serial", "hostname", "arch", "platform", "__proto__"), fc.string());
    await fc.assert(
      fc.asyncProperty(fc.array(fc.tuple(key, nasty), { maxLength: 6 }), async (pairs) => {
        const query = pairs.map(
          ([name, value]) => `${encodeURIComponent(name.toWellFormed())}=${encodeURIComponent(value.toWellFormed())}`,
        );
        const reply = await app.fetch(new Request(`http://boot/ipxe?${query.join("&")}`));
        expect(plain).toContain((await reply.text()).replaceAll(tokens, "TOKEN"));
      }),
      { numRuns: 300 },
    );
  });

  it.each(["ftp://a", "http://a/ b", `http://\${x}/`, "http://a\nboot", "x"])("refuses %j as its own address", (url) => {
    const options = { machines: () => [], arms: {} as never, assets: createAssets({ folder: "nowhere" }) };
    expect(() => createNetboot({ ...options, url })).toThrow(/cannot be the address of the boot server/);
  });
});

describe("files", () => {
  it("include an armed machine's kernel and initramfs, and each one sent is recorded", async () => {
    const { arms, get, kernel, notices, token: armed } = await createRig();
    const token = await armed();
    const reply = await get(`/boot/${token}/kernel-amd64`);
    expect(reply.headers.get("content-length")).toBe("600000");
    expect(Buffer.from(await reply.arrayBuffer()).equals(kernel)).toBe(true);
    expect((await (await get(`/boot/${token}/initramfs-amd64.xz`)).arrayBuffer()).byteLength).toBe(300_000);
    await expect
      .poll(() => notices.map(({ what, machine }) => `${machine} ${what}`))
      .toEqual(["gpu-02 kernel-sent", "gpu-02 initramfs-sent"]);
    const seen = (await arms.of("gpu-02"))?.evidence.map(({ stage }) => stage);
    expect(seen).toEqual(["armed", "script-fetched", "kernel-sent", "initramfs-sent"]);
  });

  it("are not recorded as sent if the transfer broke off or was partial", async () => {
    const { arms, get, token: armed, url } = await createRig();
    const token = await armed();
    await (await get(`/boot/${token}/kernel-amd64`, { headers: { range: "bytes=0-9" } })).arrayBuffer();
    await (await get(`/boot/${token}/kernel-amd64`, { method: "HEAD" })).arrayBuffer();
    await new Promise<void>((resolve) => {
      const asking = request(`${url}/boot/${token}/kernel-amd64`, (reply) => {
        reply.once("data", () => asking.destroy());
        reply.once("close", resolve);
        reply.on("error", () => undefined);
      });
      asking.on("error", () => undefined).end();
    });
    await (await get(`/boot/${token}/initramfs-amd64.xz`)).arrayBuffer();
    await expect.poll(async () => (await arms.of("gpu-02"))?.evidence.at(-1)?.stage).toBe("initramfs-sent");
    expect((await arms.of("gpu-02"))?.evidence.map(({ stage }) => stage)).toEqual(["armed", "script-fetched", "initramfs-sent"]);
  });

  it("of an arm need its token, which gives access to no other file", async () => {
    const { arms, get, token: armed } = await createRig();
    const token = await armed();
    const statuses = async () =>
      Promise.all(
        [`/boot/${token}/SHA256SUMS`, `/boot/${token}/..%2f..%2fetc`, `/boot/${token}x/kernel-amd64`, "/boot/x/kernel-amd64"].map(
          async (path) => (await get(path)).status,
        ),
      );
    expect(await statuses()).toEqual([404, 404, 404, 404]);
    await arms.disarm("gpu-02", { why: "done" });
    expect((await get(`/boot/${token}/kernel-amd64`)).status).toBe(404);
  });

  it.each([
    ["bytes=0-9", 206, "bytes 0-9/600000", 10],
    ["bytes=599990-", 206, "bytes 599990-599999/600000", 10],
    ["bytes=-10", 206, "bytes 599990-599999/600000", 10],
    ["bytes=599999-700000", 206, "bytes 599999-599999/600000", 1],
    ["bytes=-700000", 206, "bytes 0-599999/600000", 600_000],
    ["bytes=600000-", 416, "bytes */600000", 0],
    ["bytes=-0", 416, "bytes */600000", 0],
    ["bytes=9-5", 200, null, 600_000],
    ["bytes=0-1,5-6", 200, null, 600_000],
    ["bytes=-", 200, null, 600_000],
    ["lines=1-2", 200, null, 600_000],
  ])("are served for the range %s with %i", async (range, status, contentRange, bytes) => {
    const { get, kernel } = await createRig();
    const reply = await get(`/assets/${profile.kernel}`, { headers: { range } });
    const body = Buffer.from(await reply.arrayBuffer());
    expect([reply.status, reply.headers.get("content-range"), body.length]).toEqual([status, contentRange, bytes]);
    if (status === 206) expect(kernel.includes(body)).toBe(true);
  });

  it("have their checksum as ETag, and If-None-Match works", async () => {
    const { get, kernel } = await createRig();
    const head = await get(`/assets/${profile.kernel}`, { method: "HEAD" });
    const etag = `"${sha256(kernel)}"`;
    expect([head.status, head.headers.get("etag"), head.headers.get("content-length")]).toEqual([200, etag, "600000"]);
    expect((await get(`/assets/${profile.kernel}`, { headers: { "if-none-match": etag } })).status).toBe(304);
    const stale = await get(`/assets/${profile.kernel}`, { headers: { range: "bytes=0-9", "if-range": '"other"' } });
    expect([stale.status, (await stale.arrayBuffer()).byteLength]).toEqual([200, 600_000]);
  });

  it("are not served if they are missing or do not match their checksum", async () => {
    const { folder, get, notices, token: armed } = await createRig();
    const token = await armed();
    const status = async (file: string) => (await get(`/boot/${token}/${file}`)).status;
    expect(await status("kernel-amd64")).toBe(200);
    await truncate(join(folder, profile.kernel), 10);
    expect(await status("kernel-amd64")).toBe(404);
    await rm(join(folder, profile.initramfs));
    expect(await status("initramfs-amd64.xz")).toBe(404);
    expect(notices.filter(({ what }) => what === "asset-missing").map(({ machine, detail }) => [machine, detail])).toEqual([
      ["gpu-02", expect.stringContaining(`The boot asset ${profile.kernel} is not available`)],
      ["gpu-02", expect.stringContaining(`The boot asset ${profile.initramfs} is not available`)],
    ]);
  });

  it.each(["/assets/../netboot", "/assets/%2e%2e/x", "/assets/", "/assets//etc/passwd", "/assets/SHA256SUMS", "/x", "/efi/x.efi"])(
    "do not exist at %s",
    async (path) => {
      const { url } = await createRig();
      const status = await new Promise((resolve) => request(url, { path }, (reply) => resolve(reply.resume().statusCode)).end());
      expect(status).toBe(404);
    },
  );

  it("include iPXE's programs for firmware that boots over HTTP", async () => {
    const programs = await temporaryFolder();
    await writeFile(join(programs, "snponly.efi"), "MZ");
    await writeFile(join(programs, "secret.txt"), "no");
    const { get } = await createRig({ programs });
    const reply = await get("/efi/snponly.efi");
    expect([reply.headers.get("content-length"), await reply.text()]).toEqual(["2", "MZ"]);
    expect((await get("/efi/snponly.efi", { method: "HEAD" })).headers.get("content-length")).toBe("2");
    expect((await get("/efi/secret.txt")).status).toBe(404);
    expect((await get("/efi/..%2fsecret.efi")).status).toBe(404);
  });
});

describe("a Talos that was started over the network", () => {
  it("gets a configuration without secrets that makes it wait, and its address is recorded", async () => {
    const { arms, get, notices, token: armed } = await createRig();
    const reply = await get(`/config/${await armed()}`);
    expect([reply.status, await reply.text()]).toEqual([200, "apiVersion: v1alpha1\nkind: NetworkDefaultActionConfig\ningress: accept\n"]);
    expect(notices).toMatchObject([{ what: "talos-started", machine: "gpu-02", run: "r1", peer: "127.0.0.1" }]);
    expect(await arms.of("gpu-02")).toMatchObject({ talos: "127.0.0.1", evidence: [{}, {}, { stage: "talos-started" }] });
  });

  it("gets nothing without its token, or with the token of an arm that has ended", async () => {
    let now = 1_000_000;
    const clock = { now: () => now, mono: () => now, sleep: async () => undefined };
    const { arms, get, token: armed } = await createRig({ clock });
    const status = async (token: string) => (await get(`/config/${token}`)).status;
    const name = Buffer.from("gpu-02").toString("base64url");
    for (const guess of ["", "x", `${name}.`, `${name}.x`, `${name}.${"A".repeat(32)}`, "%00", "a.b?x=1"])
      expect(await status(guess)).toBe(404);
    const token = await armed();
    expect((await get(`/config/${token}`, { method: "HEAD" })).status).toBe(404);
    now += 3_600_000;
    expect(await status(token)).toBe(404);
    const second = await armed("gpu-02", "r2");
    await arms.consume("gpu-02", "r2", "joined");
    expect(await status(second)).toBe(404);
    const third = await armed("gpu-02", "r3");
    await arms.disarm("gpu-02", { why: "asked" });
    expect(await status(third)).toBe(404);
  });
});

describe("a client that pretends to be an armed machine", () => {
  it("with only its MAC boots its own disk and is reported once, and the machine still gets its boot", async () => {
    const { arm, notices, script } = await createRig();
    await arm();
    for (const _ of [1, 2, 3]) expect(await script("mac=3c:ec:ef:12:34:56")).not.toContain("kernel ");
    const refusals = notices.filter(({ what }) => what === "refused");
    expect(refusals).toEqual([
      {
        ...{ what: "refused", machine: "gpu-02", run: "r1", peer: "127.0.0.1" },
        detail: "it sent a MAC of gpu-02, but neither its uuid nor its serial",
      },
    ]);
    expect(await script(who)).toContain("kernel ");
  });

  it("from another address gets nothing, whatever ids it sends", async () => {
    const folder = await temporaryFolder();
    const neighbours = join(folder, "arp");
    const line = (mac: string) => `IP address HW type Flags HW address Mask Device\n127.0.0.1 0x1 0x2 ${mac} * eth0\n`;
    const { arm, notices, script } = await createRig({ check: createClientCheck({ neighbours }) });
    await arm();
    await writeFile(neighbours, line("52:54:00:00:00:66"));
    expect(await script(who)).not.toContain("kernel ");
    expect(notices[0]?.detail).toBe("its network card is 52:54:00:00:00:66, and gpu-02 has 3c:ec:ef:12:34:56, 3c:ec:ef:12:34:57");
    await writeFile(neighbours, line("3c:ec:ef:12:34:57"));
    expect(await script(who)).toContain("kernel ");
  });
});
